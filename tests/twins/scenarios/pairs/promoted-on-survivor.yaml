about: The promoted instance stays promoted while the fencing of the DC fails.
repeats: true
config:
  resources:
    db:
      promotable: {}
      monitor: [{interval: 1s, role: Promoted}, {interval: 1500ms, role: Unpromoted}]
  constraints:
    - location: {resource: power, node: n2, score: 10}
steps: |
  n1$ crm_attribute -N n1 -n master-db -v 5
  n1$ crm_attribute -N n2 -n master-db -v 10
  configure

  agent power reboot: result 1
  power off n1
  wait until fencing history n1: *failed*
  sleep 3
  look
