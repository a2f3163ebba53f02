about: An operation that hangs is ended at its timeout, and counts as failed.
covers: [timeout, Resource Operations]
config:
  resources:
    app: {operations: [{name: monitor, interval: 1s, timeout: 2s}, {name: start, timeout: 4s}]}
steps: |
  agent app monitor: once; hang
  agent app start: once; hang
  wait for app start n1
  time from app start n2 to app start n1: 4 to 10 s
