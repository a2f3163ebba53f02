about: With transition-delay, the cluster waits after an event before it decides, and so reacts to two events at once.
covers: [transition-delay]
config:
  resources:
    app: {}
steps: |
  n1$ crm_attribute -n transition-delay -v 4s

  n1$ crm_standby -N n2 -v on
  sleep 1
  n1$ crm_standby -N n2 -D
  sleep 6

  n1$ crm_standby -N n2 -v on
  wait for app stop n2
  time from the step to app stop n2: 3.8 to 9 s
