about: An unmanaged member of a group keeps the members before it from stopping, so the node's shutdown waits.
config:
  resources:
    web:
      group: {ip: {}, server: {}}
steps: |
  n1$ crm_resource -r server --meta -p is-managed -v false

  begin to stop n2

  n1$ crm_resource -r server --meta -d is-managed
  wait until host n2: *
  stop n2
