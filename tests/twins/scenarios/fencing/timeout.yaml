about: stonith-timeout ends an agent that hangs, and the next level fences the node.
covers: [stonith-timeout]
config:
  options: {stonith-timeout: 4s}
  fencing:
    devices: {board: {params: {pcmk_host_list: n2}}, power: {}}
    levels:
      - {target: n2, index: 1, devices: [board]}
      - {target: n2, index: 2, devices: [power]}
steps: |
  agent board reboot: hang
  power off n2
  time from board reboot n2 to power reboot n2: 3.5 to 8 s
