about: An unmanaged resource is monitored but not recovered. One in maintenance is not monitored either.
covers: [is-managed, maintenance]
config:
  resources:
    app: {monitor: 1s}
steps: |
  n1$ crm_resource -r app --meta -p is-managed -v false

  kill app on n2

  n1$ crm_resource -r app --meta -d is-managed

  n1$ crm_resource -r app --meta -p maintenance -v true

  kill app on n2

  n1$ crm_resource -r app --meta -d maintenance
