about: stop-all-resources stops everything, in order.
covers: [stop-all-resources, Cluster-Wide Configuration]
config:
  resources:
    web:
      group: {ip: {monitor: 1s}, server: {monitor: 1s}}
steps: |
  n1$ crm_attribute -n stop-all-resources -v true
  order of * stop *
