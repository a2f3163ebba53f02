about: A stop fails on the survivor while it cannot fence its peer.
difference: failed-stop-before-fencing
repeats: true
config:
  resources:
    app: {monitor: 1s}
  constraints:
    - location: {resource: app, node: n1, score: 10}
steps: |
  agent power reboot: [ "$target" = n1 ] || result 1
  power off n2
  wait until fencing history n2: *failed*
  agent app stop: result 1
  kill app on n1
  sleep 12
  look
