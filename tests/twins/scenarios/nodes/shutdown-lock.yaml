about: With shutdown-lock, resources wait for their node's return, until a refresh or shutdown-lock-limit frees them.
covers: [shutdown-lock, shutdown-lock-limit]
config:
  options: {shutdown-lock: true}
  resources:
    app: {monitor: 1s}
steps: |
  stop n2

  start n2

  stop n2

  n1$ crm_resource --refresh -r app -N n2

  start n2
  n1$ crm_attribute -n shutdown-lock-limit -v 12s

  stop n2
  time from the step to app start n1: 10 to 25 s
  wait for app start n1
