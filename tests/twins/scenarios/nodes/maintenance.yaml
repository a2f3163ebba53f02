about: On a node in maintenance nothing is monitored or recovered, and its resources outlive the cluster's stop there.
covers: [Nodes]
config:
  resources:
    app: {monitor: 1s}
steps: |
  n1$ crm_attribute -N n2 -n maintenance -v true

  stop n2

  start n2

  n1$ crm_attribute -N n2 -n maintenance -D
