about: A resource whose agent is changed is stopped with the old agent and started with the new one.
nodes: 1
variables: [OCF_RESOURCE_TYPE]
config:
  resources:
    app: {monitor: 1s}
steps: |
  n1$ cibadmin -M -X '<primitive id="app" type="legacy"/>'
