about: A level is skipped if one of its devices does not exist or cannot fence the target.
nodes: 1
config:
  fencing:
    devices: {a: {}, other: {params: {pcmk_host_list: x2}}, c: {}}
    levels:
      - {target: x1, index: 1, devices: [other]}
      - {target: x1, index: 2, devices: [a]}
      - {target: x1, index: 3, devices: [c]}
steps: |
  agent a list: echo x2; result 0
  agent a reboot: result 0
  configure

  n1$ stonith_admin --reboot x1
