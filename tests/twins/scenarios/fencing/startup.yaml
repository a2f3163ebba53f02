about: A node that is not seen when the cluster starts is fenced, unless startup-fencing is false.
covers: [startup-fencing, PartialStart]
nodes: 3
config:
  resources:
    app: {monitor: 1s}
steps: |
  power off n1 n2 n3
  start n1 n2
  wait for app start *
  order of power reboot n3, app start *

  n1$ crm_attribute -n startup-fencing -v false
  n1$ stonith_admin --history '*' --cleanup

  power off n1 n2
  start n1 n2
  wait for app start *
