about: With the progressive strategy, each colour has a score that is added to the node's base.
covers: [node-health-base, node-health-green, node-health-yellow, node-health-red]
config:
  options: {node-health-strategy: progressive, node-health-base: 20, node-health-green: 50, node-health-yellow: -5, node-health-red: -15}
  resources:
    app: {}
  constraints:
    - location: {resource: app, node: n2, score: 10}
steps: |
  n2$ attrd_updater -n '#health-disk' -U yellow

  n2$ attrd_updater -n '#health-disk' -U red

  n1$ crm_standby -N n1 -v on

  n1$ crm_standby -N n1 -D

  n2$ attrd_updater -n '#health-fan' -U green
