about: With pcmk_host_check=status, a device is used only if the action status knows the target, as on or as off.
covers: [pcmk_status_action, pcmk_status_timeout]
nodes: 1
show: [queries]
config:
  fencing:
    devices:
      power: {params: {pcmk_host_check: status, pcmk_status_action: stat, pcmk_status_retries: 1, pcmk_status_timeout: 2}}
steps: |
  agent power reboot: result 0
  agent power stat: result 1
  n1$ stonith_admin --reboot x9

  agent power stat: result 2
  n1$ stonith_admin --reboot x1

  agent power stat: hang
  n1$ timeout 15 stonith_admin --reboot x2
