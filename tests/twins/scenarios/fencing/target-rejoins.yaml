about: A node that rejoins while its fence agent hangs is taken in at once.
nodes: 3
config:
  options: {stonith-timeout: 10s}
  fencing:
    devices:
      power: {params: {pcmk_host_list: n3}}
  constraints:
    - location: {resource: power, node: n2, score: -INFINITY}
  resources:
    app: {monitor: 1s}
repeats: true
steps: |
  agent power reboot: hang
  power off n3
  wait for power reboot n3
  start n3
  wait until fencing history n3: *failed*
