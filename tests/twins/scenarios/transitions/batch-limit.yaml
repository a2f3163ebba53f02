about: batch-limit limits the actions in the cluster at a time.
covers: [batch-limit]
config:
  options: {batch-limit: 1}
  resources: {a: {}, b: {}, c: {}}
steps: |
  agent a start: sleep 1.5
  agent b start: sleep 1.5
  agent c start: sleep 1.5
  configure
  overlap of * start *
