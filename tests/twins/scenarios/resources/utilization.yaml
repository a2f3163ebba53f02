about: With a placement strategy a node takes only what it has capacity for, by priority.
covers: [placement-strategy, priority, Utilization and Placement Strategy]
nodes: 1
config:
  resources:
    small: {utilization: {cpu: 2}}
    large: {utilization: {cpu: 3}, meta: {priority: 5}}
steps: |
  n1$ crm_attribute -N n1 -z -n cpu -v 4
  n1$ crm_attribute -n placement-strategy -v utilization

  n1$ crm_attribute -N n1 -z -n cpu -v 2
  order of * st*
