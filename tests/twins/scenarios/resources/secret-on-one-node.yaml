about: cibsecret stores a secret although there is no other node to copy it to.
difference: secret-on-one-node
nodes: 1
config:
  resources:
    app: {}
steps: |
  n1$ cibsecret set app password hidden
