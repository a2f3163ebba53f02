about: The DC loses power. Another node is elected, fences it, and recovers its resource.
covers: [StonithdTest]
nodes: 3
config:
  resources:
    app: {monitor: 1s}
  constraints:
    - location: {resource: app, node: n1, score: 10}
steps: |
  power off n1
  order of power reboot n1, app start *

  start n1
