about: The node on which a device is started and monitored is the first to use it.
show: [senders]
config:
  fencing:
    devices:
      power: {params: {pcmk_host_list: x1}}
  constraints:
    - location: {resource: power, node: n2, score: 10}
steps: |
  n1$ stonith_admin --reboot x1

  agent power reboot on n2: result 1
  n1$ stonith_admin --reboot x1
