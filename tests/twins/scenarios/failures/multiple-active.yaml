about: multiple-active decides what happens to a resource that is found active on two nodes.
covers: [multiple-active]
config:
  resources:
    restarted: {}
    stopped: {meta: {multiple-active: stop_only}}
    blocked: {meta: {multiple-active: block}}
    trimmed: {meta: {multiple-active: stop_unexpected}}
  constraints:
    - location: {resource-pattern: "ed$", node: n2, score: 10}
variables: []
steps: |
  n1$ for name in restarted stopped blocked trimmed; do echo 0 | tee /lab/state/n{1,2}/$name; done
  agent restarted stop on n2: sleep 1
  agent stopped stop on n2: sleep 1
  agent restarted stop on n1: :
  configure
