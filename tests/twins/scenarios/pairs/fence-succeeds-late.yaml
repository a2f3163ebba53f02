about: The DC is lost, and its resource moves only when a later attempt to fence it succeeds.
repeats: true
config:
  resources:
    app: {monitor: 1s}
    web: {monitor: 1s}
  constraints:
    - location: {resource: app, node: n1, score: 10}
    - location: {resource: web, node: n2, score: 10}
    - location: {resource: power, node: n2, score: 10}
steps: |
  agent power reboot: result 1
  power off n1
  wait until fencing history n1: *failed*
  sleep 3
  look
  agent power reboot: normal
  wait for app start n2
