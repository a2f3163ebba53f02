about: Order and colocation carry a move and a stop over to the dependent resource, and an optional order does not.
covers: [Resource Constraints]
config:
  resources: {db: {}, web: {}, report: {}}
  constraints:
    - order: {first: db, then: web}
    - order: {first: db, then: report, kind: Optional}
    - colocation: {resource: web, with: db}
    - location: {resource: report, node: n1}
steps: |
  n1$ crm_resource -r db --move --node n1
  order of db st*, web st*

  n1$ crm_resource -r db --meta -p target-role -v Stopped
  order of db st*, web st*
