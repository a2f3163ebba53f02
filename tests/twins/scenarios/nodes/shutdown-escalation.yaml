about: A node that cannot stop its resources leaves after shutdown-escalation, and is then fenced.
covers: [shutdown-escalation]
difference: stop-before-leaving
nodes: 3
config:
  options: {shutdown-escalation: 5s}
  resources:
    base: {}
    top: {}
  constraints:
    - location: {resource: base, node: n3, score: 10}
    - location: {resource: top, node: n2, score: 10}
    - order: {first: base, then: top}
steps: |
  agent top stop: once; sleep 15
  begin to stop n3
  wait for base start *
