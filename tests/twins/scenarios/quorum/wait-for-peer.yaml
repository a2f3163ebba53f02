about: One of two nodes starts nothing and fences nobody until it has seen its peer.
covers: [PartialStart]
difference: stored-status
config:
  resources:
    app: {monitor: 1s}
steps: |
  power off n1 n2
  start n1

  start n2
