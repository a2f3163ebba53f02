about: A remote node that loses power is fenced, and is connected again after reconnect_interval.
gate: builtin
covers: [RemoteStonithd, reconnect_interval, Configuration Explained]
nodes: 1
remotes: 1
config:
  options: {cluster-recheck-interval: 5s}
  resources:
    r1: {agent: "ocf:pacemaker:remote", params: {reconnect_interval: 25s}, monitor: {interval: 2s, timeout: 4s}}
    app: {monitor: 1s}
  constraints:
    - location: {resource: app, node: r1, score: 10}
steps: |
  power off r1
  wait for app start n1
  order of power reboot *, app start *

  start r1
  wait for app start r1
