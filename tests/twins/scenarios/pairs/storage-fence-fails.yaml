about: What the survivor does while it cannot fence its peer with a device that only blocks a disk.
difference: quorum-of-two
repeats: true
config:
  fencing:
    devices:
      disk: {agent: fence_twin_disk, meta: {provides: unfencing}}
  resources:
    app: {monitor: 1s}
  constraints:
    - location: {resource: app, node: n1, score: 10}
steps: |
  agent disk off: result 1
  power off n2
  wait until fencing history n2: *failed*
  sleep 4
  look
