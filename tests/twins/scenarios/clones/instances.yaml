about: clone-max, clone-node-max and globally-unique decide how many instances run where.
covers: [clone-max, clone-node-max, globally-unique, Collective Resources]
variables: ["start:*_clone_max", "start:*_clone_node_max", "start:*_globally_unique"]
config:
  resources:
    worker: {clone: {id: workers, globally-unique: true, clone-max: 3, clone-node-max: 2}}
steps: |
  n1$ crm_resource -r workers --meta -p clone-max -v 2

  n1$ crm_standby -N n2 -v on
