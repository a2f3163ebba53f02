about: A guest that migrates keeps its resources, unless remote-allow-migrate is false.
covers: [remote-allow-migrate, container-attribute-target]
remotes: 1
variables: ["start:*_container_attribute_target", "start:*_physical_host"]
config:
  resources:
    vm: {meta: {remote-node: guest, remote-addr: r1, allow-migrate: true}}
    app: {monitor: 1s, meta: {container-attribute-target: host}}
  constraints:
    - location: {resource: app, node: guest}
    - location: {resource: vm, node: n2, score: 10}
steps: |
  n1$ crm_resource -r vm --move --node n1

  n1$ crm_resource -r vm --meta -p remote-allow-migrate -v false
  n1$ crm_resource -r vm --move --node n2
