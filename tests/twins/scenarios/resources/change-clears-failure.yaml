about: A resource that has failed everywhere is tried again when its parameters change.
nodes: 1
config:
  resources:
    app: {monitor: 1s, params: {fixed: wrong}}
steps: |
  agent app start: [ $OCF_RESKEY_fixed = right ] || result 6
  configure

  n1$ crm_resource -r app -p fixed -v right
