about: With dynamic-list, the name that pcmk_host_map gives a node is looked up in the device's list.
covers: [pcmk_host_map]
nodes: 1
config:
  fencing:
    devices:
      power: {params: {pcmk_host_check: dynamic-list, pcmk_host_map: "web:x1;db:x9;x2:x8"}}
steps: |
  agent power reboot: result 0
  n1$ stonith_admin --reboot web
  n1$ stonith_admin --reboot db
  n1$ stonith_admin --reboot x2
