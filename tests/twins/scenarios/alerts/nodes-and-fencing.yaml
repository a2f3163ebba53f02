about: Alerts tell of a node that leaves, joins and is fenced, also if it is the DC.
nodes: 3
variables: ["node:CRM_alert_desc"]
config:
  alerts:
    pager: {path: /usr/bin/twin-alert, select: [nodes, fencing]}
steps: |
  stop n3

  start n3

  n2$ stonith_admin --reboot n1

  agent power off: result 1
  n2$ stonith_admin --fence x1
