about: What an operator can change in a partition without quorum.
difference: no-writes-without-quorum
nodes: 3
config:
  resources:
    app: {monitor: 1s}
steps: |
  stop n3
  stop n2

  n1$ attrd_updater -n load -U 3
  n1$ crm_resource --cleanup
  n1$ crm_attribute -n no-quorum-policy -v ignore
