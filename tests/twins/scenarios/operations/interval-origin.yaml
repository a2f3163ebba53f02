about: interval-origin sets the moments at which a monitor runs, so it does not run right after the start.
covers: [interval-origin]
nodes: 1
config:
  resources:
    app: {meta: {target-role: Stopped}}
steps: |
  n1$ cibadmin -M -c -X "<primitive id='app'><operations><op id='m' name='monitor' interval='1h' interval-origin='$(date -u -d '8 seconds' '+%F %TZ')'/></operations></primitive>"
  n1$ crm_resource -r app --meta -d target-role
  wait for app monitor n1
  time from the step to app monitor n1: 6.5 to 12 s
  look
