about: A site keeps its ticket while its nodes reboot in turn, and forgets it when all have lost power.
config:
  resources:
    app: {monitor: 1s}
  constraints:
    - ticket: {ticket: site, resource: app, loss-policy: stop}
steps: |
  n1$ crm_ticket -t site --grant --force

  stop n1
  power off n1
  start n1

  stop n2
  power off n2
  start n2

  power off n1 n2
  start n1 n2
