about: A ticket can be revoked without quorum, also with no-quorum-policy=freeze, and stays revoked.
nodes: 3
config:
  options: {no-quorum-policy: freeze}
  resources:
    app: {monitor: 1s}
  constraints:
    - ticket: {ticket: site, resource: app, loss-policy: stop}
    - location: {resource: app, node: n1}
steps: |
  n1$ crm_ticket -t site --grant --force
  stop n3
  stop n2

  n1$ crm_ticket -t site --revoke --force

  start n2
