about: An agent sets its own promotion score, which is gone when its node leaves.
covers: [promotable]
config:
  resources:
    db: {promotable: true}
steps: |
  agent db start on n2: crm_attribute --promotion -v 10
  configure

  n1$ crm_resource -r db-clone --meta -p target-role -v Unpromoted

  stop n2
