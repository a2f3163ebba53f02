about: A device runs one action at a time, unless pcmk_action_limit allows more.
covers: [pcmk_action_limit]
nodes: 1
steps: |
  agent power reboot: sleep 2
  n1$ stonith_admin --reboot x1 & stonith_admin --reboot x2; wait
  overlap of power reboot *

  n1$ crm_resource -r power -p pcmk_action_limit -v 2

  n1$ stonith_admin --reboot x1 & stonith_admin --reboot x2; wait
  overlap of power reboot *
