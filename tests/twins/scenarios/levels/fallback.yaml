about: The levels are tried in order, and every device of a level must succeed.
gate: corosync
covers: [Fencing]
nodes: 1
config:
  fencing:
    devices: {a: {}, b: {}, c: {}}
    levels:
      - {target: x1, index: 1, devices: [a, b]}
      - {target: x1, index: 3, devices: [c]}
steps: |
  n1$ stonith_admin --reboot x1

  agent b off: result 1
  n1$ stonith_admin --reboot x1

  agent c reboot: result 1
  n1$ stonith_admin --reboot x1
