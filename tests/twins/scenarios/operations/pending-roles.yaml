about: A demotion, a migration and a probe that are running are shown as pending.
covers: [record-pending]
config:
  resources:
    db: {promotable: true}
    vm: {meta: {allow-migrate: true}}
  constraints:
    - location: {resource: vm, node: n2, score: 10}
steps: |
  n1$ crm_attribute -N n2 -n master-db -v 10
  configure

  agent db demote: sleep 5
  n1$ crm_attribute -N n2 -n master-db -D
  wait for db demote n2
  sleep 2
  look

  n1$ crm_resource --wait

  agent vm probe on n2: sleep 5
  n1$ crm_resource --refresh -r vm -N n2
  wait for vm probe n2
  sleep 2
  n1? cibadmin -Q --xpath '//lrm_rsc_op[@op-status="-1"]' | grep -o 'operation_key="[^"]*"'
