about: A member of a group that is not critical stays stopped at its threshold, and the group does not move for it.
covers: [critical]
config:
  defaults:
    resource: {migration-threshold: 1}
  resources:
    web:
      group: {ip: {monitor: 1s}, server: {monitor: 1s}, extra: {monitor: 1s, meta: {critical: false}}}
  constraints:
    - location: {resource: web, node: n2, score: 10}
steps: |
  kill extra on n2

  kill server on n2
