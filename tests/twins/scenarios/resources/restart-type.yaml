about: With restart-type=restart, a resource restarts with one that it follows only by an optional order.
covers: [restart-type]
difference: no-effect
nodes: 1
config:
  resources:
    base: {}
    plain: {}
    tied: {meta: {restart-type: restart}}
  constraints:
    - order: {first: base, then: plain, kind: Optional}
    - order: {first: base, then: tied, kind: Optional}
steps: |
  n1$ crm_resource -r base -p fixed -v new
