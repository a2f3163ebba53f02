about: A guest node is started with its resource, and is recovered by restarting that instead of by fencing.
covers: [remote-node, remote-addr, remote-port, remote-connect-timeout, Guest Node Walk-through, RemoteLXC]
nodes: 1
remotes: 1
config:
  resources:
    vm: {monitor: 1s, meta: {remote-node: guest, remote-addr: r1, remote-port: 3121, remote-connect-timeout: 30s}}
    app: {monitor: 1s}
  constraints:
    - location: {resource: app, node: guest}
steps: |
  power off r1
  agent vm start: switch on r1
  agent vm stop: switch off r1
  configure
  order of vm start *, app start *

  agent app stop: once; result 1
  kill app on r1
  order of vm st*, app st*
