about: All nodes stop at once without being fenced, and start at once.
covers: [SimulStop, SimulStart, SpecialTest1]
nodes: 3
config:
  resources:
    app: {monitor: 1s, clone: true}
steps: |
  stop n2 n3
  stop n1

  start n1 n2 n3
