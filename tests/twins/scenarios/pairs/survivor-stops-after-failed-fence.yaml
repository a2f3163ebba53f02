about: The survivor is shut down while the fencing fails.
difference: shutdown-before-fencing
repeats: true
config:
  resources:
    app: {monitor: 1s}
    web: {monitor: 1s}
  constraints:
    - location: {resource: app, node: n1, score: 10}
    - location: {resource: web, node: n2, score: 10}
steps: |
  agent power reboot: result 1
  power off n2
  wait until fencing history n2: *failed*
  begin to stop n1
  sleep 12
  look
