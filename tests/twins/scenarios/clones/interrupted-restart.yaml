about: The restart for a changed parameter is completed, also when the transition is interrupted after the demotion.
difference: interrupted-restart
config:
  resources:
    db: {promotable: true, params: {fixed: old}, monitor: [{interval: 1s, role: Promoted}, {interval: 1500ms, role: Unpromoted}]}
steps: |
  n1$ crm_attribute -N n2 -n master-db -v 10
  configure

  agent db demote: crm_attribute -l reboot -n master-db -v 20; sleep 2
  n1$ crm_resource -r db -p fixed -v new
