about: With on-fail=stop, a failed resource is stopped and not started again.
covers: [on-fail]
config:
  resources:
    app: {monitor: {interval: 1s, on-fail: stop}}
steps: |
  kill app on n2

  n1$ crm_resource --cleanup
