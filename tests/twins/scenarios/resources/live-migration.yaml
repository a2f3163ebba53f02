about: With allow-migrate a resource migrates. If either half fails, it is stopped and started, and no fail count rises.
covers: [allow-migrate]
difference: migration-target-is-probed
variables: ["migrate_to:OCF_*_migrate_*", "migrate_from:OCF_*_migrate_*"]
config:
  options: {batch-limit: 1}
  resources:
    vm: {monitor: 1s, meta: {allow-migrate: true}}
steps: |
  n1$ crm_resource -r vm --move --node n1

  agent vm migrate_from: once; result 1
  n1$ crm_resource -r vm --move --node n2

  agent vm migrate_to: once; result 1
  n1$ crm_resource -r vm --move --node n1
