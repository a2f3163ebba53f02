about: Health attributes move resources away, except those that allow unhealthy nodes.
covers: [node-health-strategy, allow-unhealthy-nodes]
config:
  options: {node-health-strategy: migrate-on-red}
  resources:
    app: {}
    sensor: {clone: {allow-unhealthy-nodes: true}}
steps: |
  n2$ attrd_updater -n '#health-disk' -U yellow

  n1$ crm_attribute -n node-health-strategy -v only-green

  n2$ attrd_updater -n '#health-disk' -U green
