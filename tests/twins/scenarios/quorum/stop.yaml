about: A partition without quorum stops its resources and fences nobody, and starts them when quorum returns.
covers: [no-quorum-policy, NearQuorumPointTest]
nodes: 3
config:
  resources:
    app: {monitor: 1s}
  constraints:
    - location: {resource: app, node: n1, score: 10}
steps: |
  stop n3

  stop n2

  start n2
