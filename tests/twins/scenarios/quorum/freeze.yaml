about: With no-quorum-policy=freeze, a partition without quorum keeps and recovers what it runs, and starts nothing else.
gate: builtin
covers: [no-quorum-policy]
nodes: 3
config:
  options: {no-quorum-policy: freeze}
  resources:
    here: {monitor: 1s}
    there: {monitor: 1s}
  constraints:
    - location: {resource: here, node: n1, score: 10}
    - location: {resource: there, node: n2, score: 10}
steps: |
  stop n3

  power off n2

  kill here on n1
