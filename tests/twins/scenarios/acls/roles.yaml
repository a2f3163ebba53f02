about: With enable-acl, a user reads and writes only what a role allows.
covers: [enable-acl, Access Control Lists]
nodes: 1
config:
  resources:
    app: {meta: {target-role: Started}}
    other: {params: {password: hidden}}
  acls:
    roles:
      operator:
        permissions:
          - {kind: read, xpath: /cib}
          - {kind: deny, xpath: "//nvpair[@name='password']"}
          - {kind: write, xpath: "//primitive[@id='app']/meta_attributes"}
    users:
      alice: [operator]
steps: |
  n1$ useradd -G haclient alice && useradd -G haclient bob && crm_attribute -n enable-acl -v true

  n1? runuser -u alice -- cibadmin -Q | grep -c hidden
  n1$ runuser -u bob -- cibadmin -Q
  n1$ runuser -u alice -- crm_resource -r other --meta -p target-role -v Stopped
  n1$ runuser -u alice -- crm_resource -r app --meta -p target-role -v Stopped

  n1$ crm_attribute -n enable-acl -v false
  n1? runuser -u bob -- cibadmin -Q | grep -c hidden
