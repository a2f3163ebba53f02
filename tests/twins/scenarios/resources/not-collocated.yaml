about: The members of a group with collocated=false start in order, but may run on different nodes.
covers: [collocated]
config:
  resources:
    web: {meta: {collocated: false}, group: {ip: {}, server: {}}}
  constraints:
    - location: {resource: ip, node: n1, score: 100}
    - location: {resource: server, node: n2, score: 100}
steps: |
  configure
  order of * start *
