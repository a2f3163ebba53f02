about: A refresh probes again, finds a resource that was started by hand, and leaves the monitors running.
config:
  resources:
    app: {monitor: 1s}
    idle: {meta: {target-role: Stopped}}
steps: |
  n1$ echo 0 >/lab/state/n1/idle
  n1$ crm_resource --refresh

  n1$ crm_resource --cleanup

  n1$ crm_resource --refresh -r app -N n2

  kill app on n2
