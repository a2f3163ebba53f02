about: The survivor keeps its resource while the fencing fails, and takes over its peer's after a confirmation.
repeats: true
config:
  options: {stonith-max-attempts: 1}
  resources:
    app: {monitor: 1s}
    web: {monitor: 1s}
  constraints:
    - location: {resource: app, node: n1, score: 10}
    - location: {resource: web, node: n2, score: 10}
steps: |
  agent power reboot: result 1
  power off n2
  wait until fencing history n2: *failed*
  sleep 3
  n1? crm_node -q
  n1? cibadmin --query | grep -o 'have-quorum="[^"]*"'
  look
  n1$ stonith_admin --confirm n2
