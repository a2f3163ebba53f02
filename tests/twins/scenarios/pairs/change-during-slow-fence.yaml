about: A change of the configuration and a transient attribute are set while the fence agent runs.
config:
  resources:
    app: {monitor: 1s}
  constraints:
    - location: {resource: app, node: n1, score: 10}
steps: |
  agent power reboot: sleep 8
  power off n2
  wait for power reboot n2
  n1$ attrd_updater -n load -U 3
  wait until attribute load: n1=3
  look
  n1$ crm_attribute -N n1 -n data -v latest
  n1$ crm_resource -r app --meta -p target-role -v Stopped
