about: The DC loses the fence race, and rejoins when the split has healed.
config:
  fencing:
    devices:
      power: {params: {pcmk_delay_base: "n1:0;n2:20s"}}
  resources:
    app: {monitor: 1s}
    web: {monitor: 1s}
  constraints:
    - location: {resource: app, node: n1, score: 10}
    - location: {resource: web, node: n2, score: 10}
steps: |
  observe from n2
  isolate n1
  order of power reboot *, app start *

  heal
  start n1
