about: A node that loses power is fenced before its resource starts elsewhere, and rejoins without taking it back.
gate: builtin
covers: [stonith-enabled, resource-stickiness, Fencing]
nodes: 3
config:
  resources:
    app: {monitor: 1s, meta: {resource-stickiness: 100}}
  constraints:
    - location: {resource: app, node: n3, score: 10}
steps: |
  power off n3
  order of power reboot n3, app start *

  start n3
