about: A node's fail counts and failures are gone after it has restarted.
config:
  resources:
    app: {monitor: 1s, meta: {migration-threshold: 1}}
steps: |
  kill app on n2

  stop n2
  start n2
