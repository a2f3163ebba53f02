about: node-action-limit limits the actions on a node at a time.
covers: [node-action-limit]
nodes: 1
config:
  resources: {a: {}, b: {}, c: {}}
steps: |
  agent a stop: sleep 1.5
  agent b stop: sleep 1.5
  agent c stop: sleep 1.5
  n1$ crm_attribute -n node-action-limit -v 2

  n1$ crm_attribute -n stop-all-resources -v true
  overlap of * stop *
