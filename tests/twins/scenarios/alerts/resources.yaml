about: An alert is sent for each operation, and when a monitor's result changes.
covers: [Alerts]
difference: cancelled-monitors
show: [senders]
config:
  resources:
    app: {monitor: 1s, meta: {target-role: Stopped}}
steps: |
  n1$ cibadmin -M -c -X '<configuration><alerts><alert id="a" path="/usr/bin/twin-alert"><recipient id="r" value="ops"/></alert></alerts></configuration>'

  n1$ crm_resource -r app --meta -d target-role

  kill app on n2

  n1$ crm_resource --refresh -r app -N n1
