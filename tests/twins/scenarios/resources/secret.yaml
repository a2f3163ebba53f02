about: A secret reaches the agent, while the CIB shows only lrm://.
covers: [CibsecretTest]
nodes: 1
config:
  resources:
    app: {params: {password: old}}
steps: |
  n1$ cibsecret set app password hidden

  n1? crm_resource -r app -g password; cibsecret get app password
