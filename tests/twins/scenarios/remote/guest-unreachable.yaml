about: A guest that does not answer on remote-port within remote-connect-timeout is restarted.
covers: [remote-port, remote-connect-timeout]
nodes: 1
remotes: 1
config:
  resources:
    vm: {meta: {remote-node: guest, remote-addr: r1, remote-port: 3999, remote-connect-timeout: 6s, migration-threshold: 1}}
steps: |
  configure
  wait for vm stop n1
  time from vm start n1 to vm stop n1: 2.5 to 10 s
