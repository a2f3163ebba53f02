about: What an alert agent finds in its environment.
covers: [timestamp-format]
nodes: 1
variables: ["resource:CRM_*", "fencing:CRM_alert_*", "fencing:!CRM_alert_desc", "fencing:!CRM_alert_task", "resource:own", "resource:OCF_ROOT"]
config:
  resources:
    app: {meta: {target-role: Stopped}}
steps: |
  n1$ cibadmin -M -c -X '<configuration><alerts><alert id="a" path="/usr/bin/twin-alert"><instance_attributes id="i"><nvpair id="o" name="own" value="1"/></instance_attributes><meta_attributes id="m"><nvpair id="t" name="timestamp-format" value="at %Y"/></meta_attributes><recipient id="r" value="ops"/></alert></alerts></configuration>'
  agent alert resource: echo "${CRM_alert_timestamp//[0-9]/9} $(id -un)" >/lab/stamp

  n1$ crm_resource -r app --meta -d target-role

  n1? cat /lab/stamp
  n1$ stonith_admin --reboot x1
