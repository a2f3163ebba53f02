about: Two nodes that must be fenced are fenced at once, unless concurrent-fencing is false.
covers: [concurrent-fencing]
nodes: 3
config:
  options: {concurrent-fencing: true, no-quorum-policy: ignore}
  fencing:
    devices:
      power: {params: {pcmk_action_limit: -1}}
steps: |
  agent power reboot: sleep 3
  power off n2 n3
  overlap of power reboot *

  start n2 n3

  n1$ crm_attribute -n concurrent-fencing -v false

  power off n2 n3
  overlap of power reboot *
