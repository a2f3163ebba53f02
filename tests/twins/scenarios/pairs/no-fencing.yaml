about: Without fencing, one of two nodes loses its peer.
difference: no-takeover-without-fencing
config:
  options: {stonith-enabled: false}
  resources:
    app: {monitor: 1s}
    web: {monitor: 1s}
  constraints:
    - location: {resource: app, node: n1, score: 10}
    - location: {resource: web, node: n2, score: 10}
steps: |
  power off n2
  wait until node n2: offline*
  sleep 4
  n1? crm_node -q
  look

  n1$ stonith_admin --confirm n2
