about: An alert agent that hangs is killed at its timeout, and delays no recovery.
covers: [alert timeout]
nodes: 1
config:
  alerts:
    pager: {path: /usr/bin/twin-alert, select: [fencing], meta: {timeout: 3s}}
steps: |
  agent alert fencing: hang
  n1$ stonith_admin --reboot x1
  sleep 1
  n1? pgrep -c -u hacluster -x sleep
  sleep 5
  n1? pgrep -c -u hacluster -x sleep
