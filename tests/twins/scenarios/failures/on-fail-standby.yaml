about: With on-fail=standby, a failure moves everything off the node, until it is cleaned up.
covers: [on-fail]
config:
  resources:
    app: {monitor: {interval: 1s, on-fail: standby}}
    other: {}
  constraints:
    - location: {resource: other, node: n2, score: 10}
    - location: {resource: app, node: n2, score: 10}
steps: |
  kill app on n2

  n1$ crm_resource --cleanup
