about: In maintenance-mode nothing is monitored. A resource that died meanwhile is recovered afterwards.
covers: [maintenance-mode, MaintenanceMode]
config:
  resources:
    app: {monitor: 1s}
steps: |
  n1$ crm_attribute -n maintenance-mode -v true

  kill app on n2

  n1$ crm_attribute -n maintenance-mode -D
