about: A monitor whose failure was ignored runs again after maintenance.
difference: monitor-after-ignored-failure
nodes: 1
config:
  resources:
    app: {operations: [{name: monitor, interval: 1s, on-fail: ignore}]}
steps: |
  agent app monitor: once; result 1

  n1$ crm_attribute -n maintenance-mode -v true

  n1$ crm_attribute -n maintenance-mode -v false
