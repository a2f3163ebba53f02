about: A reboot becomes off for an agent that lacks the action, and for the obsolete parameter action=off.
nodes: 1
config:
  fencing:
    devices:
      simple: {agent: fence_twin_noreboot, params: {pcmk_host_list: x1}}
      old: {params: {pcmk_host_list: x2, action: "off"}}
steps: |
  n1$ stonith_admin --reboot x1
  n1$ stonith_admin --reboot x2
