about: stonith-action chooses what fencing does, and poweroff means off.
covers: [stonith-action]
nodes: 3
config:
  options: {stonith-action: poweroff}
steps: |
  power off n3
