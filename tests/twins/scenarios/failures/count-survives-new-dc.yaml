about: A failure is counted once, also when the DC changes afterwards.
nodes: 3
config:
  resources:
    app: {monitor: 1s, meta: {resource-stickiness: 100}}
steps: |
  kill app on n2

  stop n1

  kill app on n2
