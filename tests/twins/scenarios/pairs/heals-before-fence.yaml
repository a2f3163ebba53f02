about: A split heals during the delay of the fencing.
difference: fencing-called-off
repeats: true
config:
  fencing:
    devices:
      power: {params: {pcmk_delay_base: "n1:40s;n2:12s"}}
  resources:
    app: {monitor: 1s}
    web: {monitor: 1s}
  constraints:
    - location: {resource: app, node: n1, score: 10}
    - location: {resource: web, node: n2, score: 10}
steps: |
  isolate n2
  wait until node n2: *unclean
  sleep 2
  heal
  sleep 14
