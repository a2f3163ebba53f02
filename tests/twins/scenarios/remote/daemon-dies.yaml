about: A remote node whose daemon dies is fenced at once, without waiting for the connection's monitor.
nodes: 1
remotes: 1
config:
  resources:
    r1: {agent: "ocf:pacemaker:remote", params: {reconnect_interval: 10min}, monitor: 5min}
    app: {monitor: 1s}
  constraints:
    - location: {resource: app, node: r1, score: 10}
steps: |
  crash remoted on r1
  wait for app start n1
