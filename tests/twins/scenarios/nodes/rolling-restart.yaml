about: Every node restarts in turn, and a sticky resource moves only when its node leaves.
covers: [RestartOnebyOne, resource-stickiness]
config:
  defaults:
    resource: {resource-stickiness: 100}
  resources:
    app: {monitor: 1s}
steps: |
  stop n1
  start n1

  stop n2
  start n2
