about: With on-fail=fence, a failure has the node fenced.
covers: [on-fail]
config:
  resources:
    app: {monitor: {interval: 1s, on-fail: fence}}
steps: |
  kill app on n2
