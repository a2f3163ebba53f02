about: An agent that is killed by a signal, or returns a code that OCF does not define, has failed.
nodes: 1
config:
  resources:
    killed: {}
    odd: {}
    unimplemented: {monitor: 1s}
steps: |
  agent killed start: kill -9 $$
  agent odd start: result 42
  agent unimplemented monitor: result 3
  configure
  wait until failure unimplemented*
  look
