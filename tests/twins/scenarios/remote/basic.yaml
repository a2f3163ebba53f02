about: A remote node runs resources and has attributes, and leaves when its connection is disabled.
covers: [RemoteBasic, Remote Node Walk-through]
remotes: 1
config:
  resources:
    r1: {agent: "ocf:pacemaker:remote", monitor: 2s}
    app: {monitor: 1s}
  constraints:
    - location: {resource: app, node: r1, score: 10}
steps: |
  r1$ attrd_updater -n load -U 3 -N r1
  r1? crm_node --name; crm_resource -r app --locate -Q

  n1$ crm_resource -r r1 --meta -p target-role -v Stopped

  n1$ crm_resource -r r1 --meta -d target-role
