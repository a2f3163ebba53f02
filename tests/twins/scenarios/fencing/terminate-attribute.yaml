about: The node attribute terminate has a node fenced, and is gone when the node returns.
config:
  resources:
    app: {monitor: 1s}
steps: |
  n1$ crm_attribute -N n2 -l reboot -n terminate -v true

  start n2
