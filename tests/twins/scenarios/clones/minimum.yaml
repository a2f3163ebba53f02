about: What is ordered after a clone waits for clone-min instances.
covers: [clone-min]
config:
  resources:
    store: {clone: {clone-min: 2}}
    app: {}
  constraints:
    - order: {first: store, then: app}
    - location: {resource: app, node: n1}
steps: |
  n1$ crm_standby -N n2 -v on

  n1$ crm_standby -N n2 -D
  order of * start *
