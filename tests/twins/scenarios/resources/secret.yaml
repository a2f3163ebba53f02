about: A secret reaches the agent, while the CIB shows only lrm://.
covers: [CibsecretTest]
nodes: 1
config:
  resources:
    app: {}
# On a single node, Pacemaker's cibsecret fails before it has marked the parameter: see secret-on-one-node.
steps: |
  n1$ cibsecret set app password hidden; crm_resource -r app -p password -v lrm://

  n1? crm_resource -r app -g password; cibsecret get app password
