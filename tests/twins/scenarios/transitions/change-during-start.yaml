about: A resource that is disabled while it starts is stopped after the start, and what follows it never starts.
config:
  resources:
    web:
      group: {ip: {monitor: 1s}, server: {monitor: 1s}}
steps: |
  agent ip start: sleep 4
  configure
  wait for ip start n2
  n1$ crm_resource -r web --meta -p target-role -v Stopped
