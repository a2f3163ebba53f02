about: A node does not execute its own fencing while it has peers, although no other node may use its device.
nodes: 3
config:
  resources:
    app: {monitor: 1s}
  constraints:
    - location: {resource: power, node: n1, score: -INFINITY}
    - location: {resource: power, node: n2, score: -INFINITY}
    - location: {resource: app, node: n3, score: 10}
repeats: true
steps: |
  agent app stop: result 1
  kill app on n3
  wait until fencing history n3: *failed*
  look
