about: A node whose corosync is killed is fenced.
covers: [ComponentFail]
layers: [corosync]
nodes: 3
config:
  options: {no-quorum-policy: freeze}
  resources:
    app: {monitor: 1s}
steps: |
  crash corosync on n2
  wait for app start *
  order of power reboot n2, app start *
