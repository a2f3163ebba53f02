about: A resource starts in a guest that the cluster has just started. Only Pacemaker probes it there first.
difference: no-probe-in-new-guest
nodes: 1
remotes: 1
config:
  resources:
    vm: {meta: {remote-node: r1}}
    app: {}
  constraints:
    - location: {resource: app, node: r1}
