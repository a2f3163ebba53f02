about: crm_resource --fail has a resource recovered, and counts as a failure.
config:
  resources:
    app: {monitor: 1s, params: {fixed: 1}}
steps: |
  n1$ crm_resource --fail -r app -N n2

  n1$ crm_failcount -r app -N n2 -D
