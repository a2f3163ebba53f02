about: A resource runs only while its ticket is granted and not in standby.
covers: [Multi-Site Clusters and Tickets]
config:
  resources:
    app: {monitor: 1s}
  constraints:
    - ticket: {ticket: site, resource: app, loss-policy: stop}
steps: |
  n1$ crm_ticket -t site --grant --force

  n2$ crm_ticket -t site --standby

  n2$ crm_ticket -t site --activate
  n2? crm_ticket -t site --get-attr granted

  n1$ crm_ticket -t site --revoke --force
