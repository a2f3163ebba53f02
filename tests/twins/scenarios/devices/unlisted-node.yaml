about: A device is not used for a node that its list lacks, although its agent would report success.
covers: [pcmk_host_check, Fencing]
nodes: 3
repeats: true
config:
  resources:
    app: {monitor: 1s}
steps: |
  agent power list: echo n1 n3; result 0
  agent power reboot: result 0
  n1$ crm_resource -r power -p password -v new

  isolate n2
  wait until fencing history n2: *
  sleep 4
  look
