about: Which nodes send the alert about a fence.
nodes: 3
show: [senders]
config:
  alerts:
    pager: {path: /usr/bin/twin-alert, select: [fencing]}
steps: |
  n2$ stonith_admin --reboot x1
