about: The status names the node on which a resource without a monitor is being demoted or stopped.
difference: stopping-resource-keeps-its-node
nodes: 1
config:
  resources:
    app: {}
    db: {promotable: true}
steps: |
  n1$ crm_attribute -N n1 -n master-db -v 10
  configure

  agent app stop: sleep 5
  agent db demote: sleep 5
  n1$ crm_attribute -n stop-all-resources -v true
  wait for 2 times app stop n1, db demote n1
  sleep 2
  look
