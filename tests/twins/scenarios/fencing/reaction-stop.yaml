about: A node that learns of its own fencing, as with a device that blocks only its disk, leaves the cluster.
covers: [fence-reaction]
nodes: 3
config:
  options: {fence-reaction: stop}
  fencing:
    devices:
      power: {agent: fence_twin_bare}
steps: |
  agent power reboot: result 0
  n1$ stonith_admin --reboot n3
  wait until host n3: *
