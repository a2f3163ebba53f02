about: An agent's working directory, and the name and interval of an operation that is not configured.
difference: agent-environment
nodes: 1
variables: [directory, OCF_RESKEY_CRM_meta_interval, OCF_RESKEY_CRM_meta_name]
config:
  resources:
    app: {}
