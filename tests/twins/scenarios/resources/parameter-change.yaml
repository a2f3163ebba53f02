about: A changed parameter restarts a resource, which is stopped with its old parameters. A reloadable one only reloads it.
gate: builtin
covers: [Resource Operations]
nodes: 1
config:
  resources:
    app: {monitor: 1s, params: {fixed: 1, live: 1, password: 1}}
steps: |
  n1$ crm_resource -r app -p live -v 2

  n1$ crm_resource -r app -p fixed -v 2

  n1$ crm_resource -r app -p password -v 2

  n1$ crm_resource -r app -p undeclared -v 2

  n1$ crm_resource -r app --meta -p anything -v 2
