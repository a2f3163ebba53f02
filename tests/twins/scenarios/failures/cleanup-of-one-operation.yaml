about: A cleanup for one operation leaves the fail counts of the others.
config:
  resources:
    app: {monitor: [{interval: 1s}, {interval: 2s}]}
steps: |
  agent app monitor: [ $OCF_RESKEY_CRM_meta_interval = 2000 ] || { once; result 1; }

  agent app monitor: [ $OCF_RESKEY_CRM_meta_interval = 1000 ] || { once; result 1; }
  sleep 2

  n1$ crm_resource --cleanup -r app --operation monitor --interval 1s
