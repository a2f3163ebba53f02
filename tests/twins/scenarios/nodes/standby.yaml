about: A node in standby runs nothing. A transient standby ends when the node restarts, and a permanent one does not.
covers: [StandbyTest, Nodes]
config:
  resources:
    app: {monitor: 1s}
steps: |
  n1$ crm_standby -N n2 -l reboot -v on

  stop n2
  start n2

  n1$ crm_standby -N n2 -v on

  stop n2
  start n2
