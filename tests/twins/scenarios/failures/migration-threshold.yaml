about: A resource moves when its fail count reaches migration-threshold, and returns when failure-timeout has passed.
covers: [migration-threshold, failure-timeout]
config:
  resources:
    app: {monitor: 1s, meta: {migration-threshold: 2, failure-timeout: 20s}}
steps: |
  kill app on n2

  kill app on n2

  wait for app start n2
