about: The node that ran last starts alone, and waits for its peer.
config:
  resources:
    app: {monitor: 1s}
  constraints:
    - location: {resource: app, node: n1, score: 10}
steps: |
  stop n2

  stop n1
  start n1
  sleep 10

  start n2
