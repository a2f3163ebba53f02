about: The scheduler and the attribute manager are restarted when they are killed, and no resource notices.
covers: [ComponentFail]
difference: worker-restart
config:
  resources:
    app: {monitor: 1s}
steps: |
  crash scheduler on n1
  sleep 3

  n2$ attrd_updater -n load -U 3
  n1$ attrd_updater -n load -U 1

  crash attrd on n2
  sleep 3

  kill app on n2
