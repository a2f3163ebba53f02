about: In a level of several devices, one with pcmk_reboot_action=off or without the action on is not switched on again.
covers: [pcmk_reboot_action]
nodes: 1
config:
  fencing:
    devices:
      a: {params: {pcmk_reboot_action: "off"}}
      b: {agent: fence_twin_noon}
      c: {}
      d: {}
    levels:
      - {target: x1, index: 1, devices: [a, b, c, d]}
steps: |
  agent c on: result 1
  n1$ stonith_admin --reboot x1
