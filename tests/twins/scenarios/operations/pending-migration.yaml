about: Both halves of a live migration, the stop after it and the first run of a monitor are shown as pending.
covers: [record-pending]
difference: migration-target-is-probed
config:
  resources:
    vm: {meta: {allow-migrate: true}, monitor: 1s}
  constraints:
    - location: {resource: vm, node: n2, score: 10}
steps: |
  agent vm migrate_to: sleep 4
  agent vm migrate_from: sleep 4
  agent vm stop: sleep 4
  agent vm monitor on n1: once; sleep 4
  n1$ crm_resource --ban -r vm -N n2
  wait for vm migrate_to n2
  sleep 1.5
  n1? crm_resource --list-all-operations | grep -o 'vm_[a-z_]*_[0-9]* (node=n..*pending$' | cut -d, -f1
  wait for vm migrate_from n1
  sleep 1.5
  n1? crm_resource --list-all-operations | grep -o 'vm_[a-z_]*_[0-9]* (node=n..*pending$' | cut -d, -f1
  wait for vm stop n2
  sleep 1.5
  n1? crm_resource --list-all-operations | grep -o 'vm_[a-z_]*_[0-9]* (node=n..*pending$' | cut -d, -f1
  wait for vm monitor n1
  sleep 1.5
  n1? crm_resource --list-all-operations | grep -o 'vm_[a-z_]*_[0-9]* (node=n..*pending$' | cut -d, -f1
