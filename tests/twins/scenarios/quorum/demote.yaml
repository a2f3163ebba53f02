about: With no-quorum-policy=demote, a partition without quorum demotes what it can and stops the rest.
covers: [no-quorum-policy]
nodes: 3
config:
  options: {no-quorum-policy: demote}
  resources:
    db: {promotable: {clone-max: 1}}
    app: {}
  constraints:
    - location: {resource: db, node: n1, score: 10}
    - location: {resource: app, node: n1, score: 10}
steps: |
  n1$ crm_attribute -N n1 -n master-db -v 10
  configure

  stop n3
  stop n2
