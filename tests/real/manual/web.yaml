# The service of the pages on operations, fencing, backups and rehearsals.
resources:
  web: {agent: Dummy}
constraints:
  - location: {resource: power-switch, node: n1, score: 100}
  - location: {resource: web, node: n2, score: 100}
  - location: {resource: web, node: n3, score: 50}
