about: With interleave, an instance depends only on the one of the other clone on its own node.
covers: [interleave]
config:
  resources:
    base: {monitor: 1s, clone: true}
    near: {clone: {interleave: true}}
    far: {clone: true}
  constraints:
    - order: {first: base, then: near}
    - order: {first: base, then: far}
steps: |
  kill base on n2
