about: With on-fail=block, a failed resource is left alone until it is cleaned up.
covers: [on-fail]
config:
  resources:
    app: {monitor: {interval: 1s, on-fail: block}}
steps: |
  kill app on n2

  # The blocked resource's monitor may run once more.
  agent app monitor: result 0
  n1$ crm_resource --cleanup -r app
