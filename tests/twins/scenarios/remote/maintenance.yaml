about: A remote node in maintenance may lose its daemon without being fenced.
nodes: 1
remotes: 1
config:
  resources:
    r1: {agent: "ocf:pacemaker:remote", monitor: 2s}
    app: {monitor: 1s}
  constraints:
    - location: {resource: app, node: r1, score: 10}
steps: |
  n1$ crm_resource -r r1 --meta -p maintenance -v true

  crash remoted on r1
  sleep 3
  look

  start r1
  n1$ crm_resource -r r1 --meta -d maintenance
