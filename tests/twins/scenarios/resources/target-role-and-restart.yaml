about: An operator stops, starts and restarts a member of a group, and the later members follow.
covers: [target-role]
config:
  resources:
    web:
      group: {ip: {}, disk: {}, server: {}}
steps: |
  n1$ crm_resource -r disk --meta -p target-role -v Stopped
  order of * st*

  n1$ crm_resource -r disk --meta -d target-role
  order of * st*

  n1$ crm_resource -r disk --restart
  order of * st*
