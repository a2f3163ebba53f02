about: loss-policy decides whether a revoked ticket freezes, demotes or fences.
covers: [Multi-Site Clusters and Tickets]
config:
  resources:
    frozen: {}
    db: {promotable: true}
    app: {}
  constraints:
    - ticket: {ticket: a, resource: frozen, loss-policy: freeze}
    - ticket: {ticket: a, resource: db, role: Promoted, loss-policy: demote}
    - ticket: {ticket: b, resource: app, loss-policy: fence}
    - location: {resource: frozen, node: n1}
    - location: {resource: app, node: n2}
steps: |
  n1$ crm_attribute -N n1 -n master-db -v 10
  n1$ crm_ticket -t a --grant --force; crm_ticket -t b --grant --force

  n1$ crm_ticket -t a --revoke --force

  n1$ crm_ticket -t b --revoke --force
