about: The node with the connection loses power. Another connects, and the remote node's resource keeps running.
nodes: 3
remotes: 1
config:
  resources:
    r1: {agent: "ocf:pacemaker:remote", monitor: 2s}
    app: {monitor: 1s}
  constraints:
    - location: {resource: app, node: r1, score: 10}
    - location: {resource: r1, node: n3, score: 10}
steps: |
  power off n3
