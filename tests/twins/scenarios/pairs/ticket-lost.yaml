about: A revoked ticket stops its resource on the survivor while the fencing fails.
repeats: true
config:
  resources:
    app: {monitor: 1s}
    web: {monitor: 1s}
  constraints:
    - location: {resource: app, node: n1, score: 10}
    - location: {resource: web, node: n1, score: 10}
    - ticket: {ticket: site, resource: app, loss-policy: stop}
steps: |
  n1$ crm_ticket -t site --grant --force

  agent power reboot: result 1
  power off n2
  wait until fencing history n2: *failed*
  n1$ crm_ticket -t site --revoke --force
  wait until resource app: Stopped
  look
