about: With the deprecated remove-after-stop, a stopped resource is forgotten and probed again.
covers: [remove-after-stop]
difference: no-effect
nodes: 1
config:
  options: {remove-after-stop: true}
  resources:
    app: {}
steps: |
  n1$ crm_resource -r app --meta -p target-role -v Stopped
