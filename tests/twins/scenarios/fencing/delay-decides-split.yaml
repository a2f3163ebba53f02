about: In a split of two nodes, the one whose fencing is delayed survives.
covers: [pcmk_delay_base]
config:
  fencing:
    devices:
      power: {params: {pcmk_delay_base: "n1:0;n2:12s"}}
  resources:
    app: {monitor: 1s}
  constraints:
    - location: {resource: app, node: n1, score: 10}
steps: |
  observe from n2
  isolate n1
  order of power reboot *, app start *
