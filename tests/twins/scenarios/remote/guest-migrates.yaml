about: A guest that migrates keeps its resources. With remote-allow-migrate its connection migrates too, so nothing is probed.
covers: [remote-allow-migrate]
difference: migration-target-is-probed
remotes: 1
config:
  resources:
    vm: {meta: {remote-node: r1, allow-migrate: true}}
    app: {monitor: 1s, meta: {target-role: Stopped}}
  constraints:
    - location: {resource: app, node: r1}
    - location: {resource: vm, node: n2, score: 10}
steps: |
  agent vm migrate_to: sleep 1.5
  agent vm migrate_from: sleep 1.5
  n1$ crm_resource -r app --meta -d target-role

  n1$ crm_resource -r vm --move --node n1

  n1$ crm_resource -r vm --meta -p remote-allow-migrate -v true

  n1$ crm_resource -r vm --move --node n2

  n1$ crm_resource -r vm --meta -p remote-allow-migrate -v false

  n1$ crm_resource -r vm --move --node n1
