about: Only a resource that requires fencing waits for it.
covers: [requires]
nodes: 3
config:
  resources:
    careful: {monitor: 1s}
    quick: {monitor: 1s, meta: {requires: quorum}}
  constraints:
    - location: {resource: careful, node: n3, score: 10}
    - location: {resource: quick, node: n3, score: 10}
steps: |
  agent power reboot: sleep 5
  power off n3
  time from power reboot n3 to careful start *: 5 to 30 s
  time from quick start * to careful start *: 3 to 30 s
