about: An agent that is killed by a signal, or returns a code that OCF does not define, has failed.
nodes: 1
config:
  resources:
    killed: {}
    odd: {}
    unimplemented: {monitor: 1s, meta: {migration-threshold: 1}}
steps: |
  agent killed start: kill -9 $$
  agent odd start: result 42
  configure

  agent unimplemented monitor: result 3
