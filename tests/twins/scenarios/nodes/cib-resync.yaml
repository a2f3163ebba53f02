about: A node that returns with an older configuration gets the current one, and a node without one gets it too.
covers: [ResyncCIB]
config:
  resources:
    app: {params: {fixed: 1}, meta: {resource-stickiness: 100}}
steps: |
  stop n2
  n1$ crm_resource -r app -p fixed -v 2

  start n2

  stop n2
  n2$ rm -rf /var/lib/pacemaker/cib/* /var/lib/heartbeat/crm/*
  start n2

  n2? crm_resource -r app -g fixed
