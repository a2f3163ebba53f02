about: One failed start bans a node, unless start-failure-is-fatal is false.
gate: builtin
covers: [start-failure-is-fatal]
config:
  resources:
    app: {monitor: 1s, meta: {migration-threshold: 3}}
steps: |
  agent app start on n2: echo 'ocf-exit-reason:twin: no disk' >&2; result 1
  configure

  n1$ crm_attribute -n start-failure-is-fatal -v false
  n1$ crm_resource --cleanup
