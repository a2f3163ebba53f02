about: A monitor can be disabled, given another interval and deleted, without restarting the resource.
covers: [enabled, interval, stop-orphan-actions]
nodes: 1
config:
  resources:
    app: {operations: [{id: check, name: monitor, interval: 1s}]}
steps: |
  n1$ cibadmin -M -X '<op id="check" enabled="false"/>'

  n1$ cibadmin -M -X '<op id="check" enabled="true" interval="2s"/>'

  n1$ crm_attribute -n stop-orphan-actions -v false
  n1$ cibadmin -D -X '<op id="check"/>'

  n1$ crm_attribute -n stop-orphan-actions -D
