about: A failed promotion or demotion recovers the instance, and counts as one failure.
config:
  resources:
    db: {promotable: true}
steps: |
  agent db promote: once; result 1
  n1$ crm_attribute -N n2 -n master-db -v 10

  agent db demote: once; result 1
  n1$ crm_attribute -N n1 -n master-db -v 20
