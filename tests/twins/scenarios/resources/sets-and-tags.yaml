about: A template gives resources their definition, and a tag or a set orders several at once.
covers: [Reusing Parts of the Configuration]
nodes: 1
config:
  resources:
    model: {is-template: true, params: {fixed: shared}, monitor: 1s}
    a: {template: model}
    b: {template: model, params: {fixed: own}}
    last: {}
  tags:
    early: [a, b]
  constraints:
    - order: {first: early, then: last}
steps: |
  agent a start: sleep 2
  configure
  time from a start n1 to last start n1: 2 to 10 s

  kill b on n1
