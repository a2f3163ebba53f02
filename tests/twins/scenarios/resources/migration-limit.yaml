about: migration-limit limits the live migrations of a node at a time.
covers: [migration-limit]
difference: migration-target-is-probed
config:
  options: {migration-limit: 1}
  resources:
    a: {meta: {allow-migrate: true}}
    b: {meta: {allow-migrate: true}}
  constraints:
    - location: {resource-pattern: "^[ab]$", node: n2, score: 10}
steps: |
  agent a migrate_to: sleep 2
  agent b migrate_to: sleep 2
  n1$ crm_standby -N n2 -v on
  overlap of * migrate_to *

  n1$ crm_attribute -n migration-limit -D
  n1$ crm_standby -N n2 -D
  overlap of * migrate_to *
