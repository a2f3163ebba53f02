about: With on-fail=demote, a promoted instance that fails is only demoted and promoted again.
covers: [on-fail, role]
difference: monitor-after-demote
config:
  resources:
    db:
      promotable: true
      monitor: [{interval: 1s, role: Promoted, on-fail: demote}, {interval: 1500ms, role: Unpromoted}]
steps: |
  n1$ crm_attribute -N n2 -n master-db -v 10
  configure

  agent db monitor on n2: once; result 9
