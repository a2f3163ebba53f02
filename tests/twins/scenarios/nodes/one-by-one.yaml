about: All nodes stop one by one, and start one by one.
covers: [StopOnebyOne, StartOnebyOne]
difference: stored-status
nodes: 3
config:
  options: {startup-fencing: false}
  resources:
    app: {monitor: 1s}
steps: |
  stop n1

  stop n2

  stop n3

  start n1

  start n2

  start n3
