about: A failed stop has a remote node fenced. Pacemaker fences it again when it cannot connect to it afterwards.
difference: remote-node-fenced-once
nodes: 1
remotes: 1
config:
  resources:
    r1: {agent: "ocf:pacemaker:remote", operations: [{name: monitor, interval: 2s, timeout: 4s}, {name: start, timeout: 4s}]}
    app: {monitor: 1s}
  constraints:
    - location: {resource: app, node: r1, score: 10}
steps: |
  agent app stop on r1: result 1
  kill app on r1
  wait for app start n1
