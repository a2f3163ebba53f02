about: What an agent gets if its outlet is configured as the word dynamic.
difference: dynamic-outlet
nodes: 1
config:
  fencing:
    devices:
      power: {params: {pcmk_host_list: x1, plug: dynamic}}
steps: |
  agent power reboot: result 0
  n1$ stonith_admin --reboot x1
