about: An init script is monitored with its action status.
covers: [Cluster Resources]
nodes: 1
config:
  resources:
    twin: {agent: "lsb:twin", monitor: 1s}
steps: |
  kill twin on n1
