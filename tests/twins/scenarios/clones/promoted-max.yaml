about: promoted-max and promoted-node-max limit the promoted instances.
covers: [promoted-max, promoted-node-max]
nodes: 1
config:
  resources:
    db: {promotable: {globally-unique: true, clone-max: 3, clone-node-max: 3, promoted-max: 2}}
steps: |
  n1$ for each in 0 1 2; do crm_attribute -N n1 -n master-db:$each -v $((9 - each)); done

  n1$ crm_resource -r db-clone --meta -p promoted-node-max -v 3
