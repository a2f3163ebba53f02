about: All variables of the notification of a promotion.
covers: [notify, promotable]
nodes: 1
variables: ["pre-promote:OCF_RESKEY_CRM_meta_*", "promote:OCF_RESKEY_CRM_meta_*", "!*_meta_interval", "!*_meta_name"]
config:
  resources:
    db: {promotable: {notify: true}}
steps: |
  n1$ crm_attribute -N n1 -n master-db -v 10
