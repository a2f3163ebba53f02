about: No second instance is promoted while the promoted one's node is in maintenance, whatever the scores are.
config:
  resources:
    db: {clone: {promotable: true}}
steps: |
  n1$ crm_attribute -N n2 -n master-db -v 10

  n1$ crm_attribute -N n2 -n maintenance -v true

  n1$ crm_attribute -N n1 -n master-db -v 100

  n1$ crm_attribute -N n2 -n maintenance -D
