about: An agent that declares the parameters port and nodeid gets both.
difference: no-nodeid
layers: [corosync]
config:
  fencing:
    devices:
      power: {agent: fence_twin_nodeid}
steps: |
  n1$ stonith_admin --reboot n2
