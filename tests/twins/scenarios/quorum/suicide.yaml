about: With no-quorum-policy=suicide, a partition without quorum fences its own nodes.
covers: [no-quorum-policy]
nodes: 3
config:
  options: {no-quorum-policy: suicide}
  resources:
    app: {monitor: 1s}
steps: |
  stop n3

  power off n2
  wait until host n1: *
