about: A remote node whose daemon is stopped hands its resources over, is not fenced, and is connected again.
nodes: 1
remotes: 1
config:
  resources:
    r1: {agent: "ocf:pacemaker:remote", monitor: 2s}
    app: {monitor: 1s}
  constraints:
    - location: {resource: app, node: r1, score: 10}
steps: |
  stop r1
  start r1
  wait for app start r1
