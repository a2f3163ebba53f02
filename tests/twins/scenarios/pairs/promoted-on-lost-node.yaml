about: The survivor's instance is promoted only when the node with the promoted instance has been fenced.
gate: corosync
repeats: true
config:
  resources:
    db:
      promotable: {}
      monitor: [{interval: 1s, role: Promoted}, {interval: 1500ms, role: Unpromoted}]
steps: |
  n1$ crm_attribute -N n1 -n master-db -v 5
  n1$ crm_attribute -N n2 -n master-db -v 10
  configure

  agent power reboot: result 1
  power off n2
  wait until fencing history n2: *failed*
  n1$ crm_attribute -l reboot -n master-db -v 100
  sleep 3
  look
  agent power reboot: normal
  wait for db promote n1
