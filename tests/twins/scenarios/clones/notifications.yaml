about: The instances of a clone are notified before and after another one stops and starts.
covers: [notify]
variables: ["*_notify_start_uname", "*_notify_stop_uname", "*_notify_active_uname"]
config:
  resources:
    peer: {clone: {notify: true}}
steps: |
  n1$ crm_standby -N n2 -v on
  configure

  n1$ crm_standby -N n2 -D

  agent peer notify: result 1
  n1$ crm_standby -N n2 -v on
