about: The connection moves to another node without disturbing the remote node's resources or attributes.
covers: [RemoteMigrate]
remotes: 1
config:
  resources:
    r1: {agent: "ocf:pacemaker:remote", monitor: 2s}
    app: {monitor: 1s}
  constraints:
    - location: {resource: app, node: r1, score: 10}
    - location: {resource: r1, node: n1, score: 10}
steps: |
  n1$ attrd_updater -n load -U 3 -N r1

  n1$ crm_resource -r r1 --move --node n2

  kill app on r1
