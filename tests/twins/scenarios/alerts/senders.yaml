about: Which nodes send the alert about a fence, and with which task and code.
difference: fencing-alerts
show: [senders]
variables: [CRM_alert_task, CRM_alert_rc]
config:
  alerts:
    pager: {path: /usr/bin/twin-alert, select: [fencing]}
  constraints:
    - location: {resource: power, node: n2, score: -INFINITY}
steps: |
  n2$ stonith_admin --reboot x1

  agent power off: result 1
  n2$ stonith_admin --fence x1
