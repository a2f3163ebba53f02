about: An agent of OCF 1.0 is reloaded with the action reload, and a failed reload counts as a failed start.
nodes: 1
config:
  resources:
    app: {agent: "ocf:twin:legacy", monitor: 1s, params: {fixed: 1, live: 1}}
steps: |
  n1$ crm_resource -r app -p live -v 2

  agent app reload: result 1
  n1$ crm_resource -r app -p live -v 3
