about: When a stop fails on the last node, the node fences itself with its own device.
config:
  resources:
    app: {monitor: 1s}
steps: |
  stop n2

  agent app stop: result 1
  kill app on n1
  wait for power reboot n1
