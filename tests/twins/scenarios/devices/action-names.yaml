about: The pcmk_*_action parameters rename the actions that the agent gets.
covers: [pcmk_reboot_action, pcmk_off_action, pcmk_on_action, pcmk_monitor_action]
nodes: 1
show: [queries]
config:
  fencing:
    devices:
      power:
        params: {pcmk_host_list: x1, pcmk_reboot_action: cycle, pcmk_off_action: disable, pcmk_on_action: enable, pcmk_monitor_action: ping}
steps: |
  n1$ stonith_admin --reboot x1
  n1$ stonith_admin --fence x1
  n1$ stonith_admin --unfence x1
