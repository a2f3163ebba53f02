about: A device that has never listed its targets is asked for the target's status instead, unless dynamic-list is set.
covers: [pcmk_list_action, pcmk_list_timeout]
nodes: 1
config:
  fencing:
    devices:
      power: {params: {pcmk_list_action: outlets, pcmk_list_timeout: 2}}
steps: |
  agent power outlets: hang
  agent power reboot: result 0
  configure

  n1$ stonith_admin --reboot x9

  n1$ stonith_admin --reboot x1

  n1$ crm_resource -r power -p pcmk_host_check -v dynamic-list

  n1$ stonith_admin --reboot x2
