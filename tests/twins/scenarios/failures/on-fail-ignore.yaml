about: With on-fail=ignore, a failure is shown and changes nothing.
covers: [on-fail]
config:
  resources:
    app: {operations: [{name: monitor, interval: 1s, on-fail: ignore}]}
    late: {operations: [{name: start, on-fail: ignore}]}
    after: {}
  constraints:
    - order: {first: late, then: after}
steps: |
  agent late start: result 1
  configure

  kill app on n2
