about: The connection is to move to a node that cannot reach the remote node.
difference: connection-stays-if-it-cannot-move
remotes: 1
config:
  resources:
    r1:
      agent: "ocf:pacemaker:remote"
      params: {reconnect_interval: 10min}
      operations: [{name: monitor, interval: 2s}, {name: start, timeout: 5s}, {name: migrate_from, timeout: 5s}, {name: stop, timeout: 6s}]
    app: {monitor: 1s}
  constraints:
    - location: {resource: app, node: r1, score: 10}
    - location: {resource: r1, node: n1, score: 10}
steps: |
  cut n2 from r1
  n1$ crm_resource -r r1 --move --node n2
  sleep 12
