about: A survivor that reboots before it has fenced its peer waits for that peer.
difference: stored-status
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
  power off n1
  agent power reboot: normal
  start n1

  n1? crm_node -q
  start n2
