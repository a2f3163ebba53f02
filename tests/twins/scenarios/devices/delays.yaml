about: pcmk_delay_base delays off and reboot, for each target on its own, and pcmk_delay_max limits the delay.
covers: [pcmk_delay_base, pcmk_delay_max]
nodes: 1
config:
  fencing:
    devices:
      power: {params: {pcmk_delay_base: "x1:5s;x2:0"}}
steps: |
  n1$ stonith_admin --reboot x1
  time from the step to power reboot x1: 4 to 8 s

  n1$ stonith_admin --reboot x2
  n1$ stonith_admin --unfence x1
  time from the step to power on x1: 0 to 3.5 s

  n1$ stonith_admin --reboot x1 --delay -1
  time from the step to power reboot x1: 0 to 3.5 s

  n1$ crm_resource -r power -p pcmk_delay_base -v 30s
  n1$ crm_resource -r power -p pcmk_delay_max -v 3s

  n1$ stonith_admin --fence x1 --delay 2
  time from the step to power off x1: 4 to 8 s
