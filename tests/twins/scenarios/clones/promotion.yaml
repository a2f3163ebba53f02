about: The instance with the best score is promoted, a service follows it, and a lost one is replaced after its fence.
gate: builtin
covers: [promotable, Collective Resources]
config:
  resources:
    db:
      promotable: {notify: true}
      monitor: [{interval: 1s, role: Promoted}, {interval: 1500ms, role: Unpromoted}]
    ip: {}
  constraints:
    - colocation: {resource: ip, with: db, with-role: Promoted}
    - order: {first: db, first-action: promote, then: ip}
steps: |
  n1$ crm_attribute -N n1 -n master-db -v 10
  n1$ crm_attribute -N n2 -n master-db -v 5
  configure

  n1$ crm_attribute -N n2 -n master-db -v 20
  order of db promote *, db demote *, ip st*

  power off n2
  order of power reboot *, db promote *, ip start *
