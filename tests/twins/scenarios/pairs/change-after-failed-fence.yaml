about: A change of the configuration and a transient attribute are set while the fencing fails.
difference: change-waits-for-fencing
repeats: true
config:
  resources:
    app: {monitor: 1s}
  constraints:
    - location: {resource: app, node: n1, score: 10}
steps: |
  agent power reboot: result 1
  power off n2
  wait until fencing history n2: *failed*
  n1$ attrd_updater -n load -U 3
  n1$ crm_attribute -N n1 -n data -v latest
  sleep 2
  look
