about: The executor of a node that runs a resource is killed.
covers: [ComponentFail]
difference: worker-restart
nodes: 3
config:
  resources:
    app: {monitor: 1s}
steps: |
  crash executor on n2
  sleep 5
