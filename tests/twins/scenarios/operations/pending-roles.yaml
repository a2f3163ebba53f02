about: A demotion and a probe that are running are shown as pending.
covers: [record-pending]
config:
  resources:
    db: {promotable: true}
    vm: {}
  constraints:
    - location: {resource: vm, node: n2, score: 10}
steps: |
  n1$ crm_attribute -N n2 -n master-db -v 10
  configure

  agent db demote: sleep 5
  n1$ crm_attribute -N n2 -n master-db -D
  wait for db demote n2
  sleep 2
  n1? crm_resource --list-all-operations | grep -o 'db_[a-z]*_0 (node=n..*pending$' | cut -d, -f1

  agent vm probe on n2: sleep 5
  n1$ crm_resource --refresh -r vm -N n2
  wait for vm probe n2
  sleep 2
  n1? cibadmin -Q --xpath '//lrm_rsc_op[@op-status="-1"]' | grep -o 'operation_key="[^"]*"'
