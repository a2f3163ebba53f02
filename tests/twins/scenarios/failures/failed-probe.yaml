about: A resource whose probe fails counts as active there, and is stopped before it starts.
config:
  resources:
    app: {monitor: 1s}
steps: |
  agent app probe on n1: once; result 1
  configure
