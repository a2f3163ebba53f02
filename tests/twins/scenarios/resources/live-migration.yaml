about: With allow-migrate a resource migrates. If either half fails, it is stopped on both nodes and started.
covers: [allow-migrate]
variables: ["*_migrate_source", "*_migrate_target"]
config:
  resources:
    vm: {monitor: 1s, meta: {allow-migrate: true}}
steps: |
  n1$ crm_resource -r vm --move --node n1

  agent vm migrate_from: once; result 1
  agent vm stop on n2: sleep 1
  n1$ crm_resource -r vm --move --node n2
