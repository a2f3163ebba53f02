about: The majority fences an isolated node, and recovers its resource only then.
covers: [SplitBrainTest]
nodes: 3
config:
  options: {no-quorum-policy: freeze}
  resources:
    app: {monitor: 1s}
  constraints:
    - location: {resource: app, node: n3, score: 10}
steps: |
  isolate n3
  order of power reboot *, app start *

  heal
  start n3
