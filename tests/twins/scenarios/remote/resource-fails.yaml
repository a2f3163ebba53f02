about: A resource that dies on a remote node is recovered there.
covers: [RemoteRscFailure]
nodes: 1
remotes: 1
config:
  resources:
    r1: {agent: "ocf:pacemaker:remote", operations: [{name: monitor, interval: 2s, timeout: 4s}, {name: start, timeout: 4s}]}
    app: {monitor: 1s}
  constraints:
    - location: {resource: app, node: r1, score: 10}
steps: |
  kill app on r1
