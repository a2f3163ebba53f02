about: What the tools say about the nodes, the DC and the cluster's name.
covers: [cluster-name]
difference: have-watchdog
layers: [corosync]
nodes: 3
config:
  resources:
    app: {}
  constraints:
    - location: {resource: app, rule: {score: 100, all: [{attribute: "#cluster-name", operation: eq, value: lab}, {attribute: "#uname", operation: eq, value: n3}]}}
steps: |
  n2? crm_node --name; crm_node --cluster-id; crm_node --quorum; crm_node --list | sort; crm_node --partition | xargs -n1 | sort
  n2? crmadmin --dc_lookup --quiet; crmadmin --nodes --quiet | sort
  n2? for name in cluster-name cluster-infrastructure have-watchdog; do crm_attribute -n $name -G -q; done

  stop n3
  n2? sleep 2; crm_node --list | sort
