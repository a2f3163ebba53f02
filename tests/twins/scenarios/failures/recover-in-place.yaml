about: A resource that dies is restarted in place, with what depends on it, and a cleanup clears the failure.
covers: [ResourceRecover, Status]
config:
  resources:
    web:
      group: {ip: {monitor: 1s}, server: {monitor: 1s}}
steps: |
  kill ip on n2
  order of ip st*, server st*

  n1? crm_failcount -r ip -N n2 -G -q
  n1$ crm_resource --cleanup -r ip
