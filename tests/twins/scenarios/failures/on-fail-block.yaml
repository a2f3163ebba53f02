about: With on-fail=block, a failed resource is left alone until it is cleaned up.
covers: [on-fail]
config:
  resources:
    app: {monitor: {interval: 1s, on-fail: block}}
steps: |
  kill app on n2

  n1$ crm_resource --cleanup -r app
