about: Without fencing and with no-quorum-policy=ignore, the survivor takes over at once, and reports quorum.
difference: change-waits-for-fencing
config:
  options: {stonith-enabled: false, no-quorum-policy: ignore}
  resources:
    app: {monitor: 1s}
    web: {monitor: 1s}
  constraints:
    - location: {resource: app, node: n1, score: 10}
    - location: {resource: web, node: n2, score: 10}
steps: |
  power off n2
  wait for web start n1

  n1? crm_node -q
  n1$ crm_attribute -N n1 -n data -v latest
