about: A device whose monitor fails is recovered like any resource, and can still fence after its start has failed.
nodes: 1
config:
  fencing:
    devices:
      power: {monitor: 1s}
steps: |
  agent power monitor: result 1
  wait until fail count power: n1=1000000

  n1$ stonith_admin --reboot x1

  agent power monitor: normal
  n1$ crm_resource --cleanup -r power
