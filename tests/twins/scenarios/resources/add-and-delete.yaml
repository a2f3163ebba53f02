about: A resource that is added is probed and started. One that is deleted is stopped, unless stop-orphan-resources is false.
covers: [stop-orphan-resources, BSC_AddResource]
config:
  resources:
    a: {monitor: 1s, params: {fixed: 1}}
    b: {monitor: 1s}
steps: |
  n1$ crm_resource --delete -r a -t primitive

  n1$ crm_attribute -n stop-orphan-resources -v false
  n1$ crm_resource --delete -r b -t primitive

  n1$ crm_attribute -n stop-orphan-resources -D
