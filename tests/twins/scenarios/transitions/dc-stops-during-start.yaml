about: The DC shuts down while a resource starts on another node, and the resource starts only once.
nodes: 3
config:
  resources:
    app: {monitor: 1s, meta: {resource-stickiness: 100}}
steps: |
  agent app start: sleep 5
  configure
  wait for app start n2
  stop n1
