about: The pcmk_*_timeout parameters end an agent that hangs, and the next level is tried.
covers: [pcmk_reboot_timeout, pcmk_off_timeout, pcmk_on_timeout]
nodes: 1
config:
  fencing:
    devices:
      a: {params: {pcmk_host_list: x1, pcmk_reboot_timeout: 2, pcmk_off_timeout: 5s, pcmk_on_timeout: 3}}
      b: {params: {pcmk_host_list: x1}}
    levels:
      - {target: x1, index: 1, devices: [a]}
      - {target: x1, index: 2, devices: [b]}
steps: |
  agent a reboot: hang
  n1$ stonith_admin --reboot x1
  time from a reboot x1 to b reboot x1: 1.8 to 4.5 s

  agent a off: hang
  n1$ stonith_admin --fence x1
  time from a off x1 to b off x1: 4.8 to 8 s

  agent a on: hang
  n1$ stonith_admin --unfence x1
  time from a on x1 to b on x1: 2.8 to 6 s
