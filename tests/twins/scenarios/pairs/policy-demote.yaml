about: With no-quorum-policy=demote, the survivor's instance stays promoted while the fencing fails.
repeats: true
config:
  options: {no-quorum-policy: demote}
  resources:
    db:
      promotable: {}
      monitor: [{interval: 1s, role: Promoted}, {interval: 1500ms, role: Unpromoted}]
steps: |
  n1$ crm_attribute -N n1 -n master-db -v 10
  n1$ crm_attribute -N n2 -n master-db -v 5
  configure

  agent power reboot: result 1
  power off n2
  wait until fencing history n2: *failed*
  sleep 4
  look
