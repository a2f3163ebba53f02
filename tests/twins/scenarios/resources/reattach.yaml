about: In maintenance-mode the whole cluster restarts, and takes its running resources over again.
covers: [Reattach]
config:
  resources:
    app: {monitor: 1s}
steps: |
  n1$ crm_attribute -n maintenance-mode -v true

  stop n2
  stop n1
  start n1 n2

  n1$ crm_attribute -n maintenance-mode -D
