about: A guest node is started with its resource, and is recovered by restarting that instead of by fencing.
covers: [remote-node, remote-addr, remote-port, remote-connect-timeout, Guest Node Walk-through, RemoteLXC,
  container-attribute-target]
nodes: 1
remotes: 1
variables: ["start:OCF_*_container_attribute_target", "start:OCF_*_physical_host"]
config:
  resources:
    vm: {monitor: 1s, meta: {remote-node: guest, remote-addr: r1, remote-port: 3121, remote-connect-timeout: 30s}}
    app: {monitor: 1s, meta: {target-role: Stopped, container-attribute-target: host}}
  constraints:
    - location: {resource: app, node: guest}
    - location: {resource: app, node: n1, score: -INFINITY}
steps: |
  power off r1
  agent vm start: switch on r1
  agent vm stop: switch off r1
  configure

  n1$ crm_resource -r app --meta -d target-role

  agent app stop: once; result 1
  n1$ crm_resource -r app --meta -p target-role -v Stopped
  order of vm st*, app st*
