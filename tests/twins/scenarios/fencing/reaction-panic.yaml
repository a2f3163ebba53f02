about: With fence-reaction=panic, a node that learns of its own fencing resets itself.
covers: [fence-reaction]
nodes: 3
config:
  options: {fence-reaction: panic}
  fencing:
    devices:
      power: {agent: fence_twin_bare}
steps: |
  agent power reboot: result 0
  n1$ stonith_admin --reboot n3
  wait until host n3: has reset itself
