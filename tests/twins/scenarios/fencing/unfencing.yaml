about: A node is unfenced before it probes or starts what requires that, and again when the device changes.
covers: [provides, requires]
show: [senders]
config:
  fencing:
    devices:
      disk: {agent: fence_twin_disk, meta: {provides: unfencing}}
  resources:
    app: {monitor: 1s, meta: {requires: unfencing}}
steps: |
  configure
  order of disk on n2, app * n2

  stop n2

  start n2
  order of disk on n2, app probe n2, app start n2

  n1$ crm_resource -r disk -p password -v new
