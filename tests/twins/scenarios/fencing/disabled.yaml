about: Without fencing, a failed stop blocks the resource, and the resource of a lost node is recovered.
covers: [stonith-enabled]
nodes: 3
config:
  options: {stonith-enabled: false}
  resources:
    app: {monitor: 1s, operations: [{name: stop, timeout: 3s}]}
steps: |
  agent app stop: once; result 1
  kill app on n2

  n1$ crm_resource --cleanup

  power off n2
  wait for app start *
