about: A failed call of a fence agent is repeated, two times in all unless the device sets another number.
covers: [pcmk_reboot_retries, pcmk_off_retries, pcmk_on_retries]
nodes: 1
config:
  fencing:
    devices:
      plain: {params: {pcmk_host_list: x1}}
      tuned:
        params: {pcmk_host_list: x2, pcmk_reboot_retries: 3, pcmk_off_retries: 1, pcmk_on_retries: 3}
steps: |
  agent plain reboot: result 1
  n1$ stonith_admin --reboot x1
  time from plain reboot x1 to plain reboot x1: 0.9 to 3 s

  agent tuned reboot: result 1
  agent tuned off: result 1
  agent tuned on: result 1
  n1$ stonith_admin --reboot x2
  n1$ stonith_admin --fence x2
  n1$ stonith_admin --unfence x2
