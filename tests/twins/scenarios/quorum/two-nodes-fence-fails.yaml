about: What one of two nodes does while it cannot fence the other.
difference: quorum-of-two
repeats: true
config:
  resources:
    app: {monitor: 1s}
  constraints:
    - location: {resource: app, node: n1, score: 10}
steps: |
  agent power reboot: result 1
  power off n2
  wait until fencing history n2: *failed*
  sleep 4
  look
