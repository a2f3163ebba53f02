about: cluster-recheck-interval is when the scheduler runs without an event, and so starts a resource that stop_only has stopped.
covers: [cluster-recheck-interval]
config:
  options: {maintenance-mode: true, cluster-recheck-interval: 6s}
  resources:
    app: {meta: {multiple-active: stop_only}}
steps: |
  n1$ echo 0 | tee /lab/state/n{1,2}/app
  configure

  n1$ crm_attribute -n maintenance-mode -v false
  wait for app start *
  time from app stop * to app start *: 5.5 to 12 s
