about: Alerts tell of a DC that loses power, and of its fencing.
nodes: 3
config:
  alerts:
    pager: {path: /usr/bin/twin-alert, select: [nodes, fencing]}
steps: |
  power off n1
