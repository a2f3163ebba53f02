about: Two monitors run side by side, each with its own OCF_CHECK_LEVEL.
covers: [OCF_CHECK_LEVEL]
nodes: 1
config:
  resources:
    app: {monitor: [{interval: 1s}, {interval: 2s, params: {OCF_CHECK_LEVEL: 10}}]}
steps: |
  agent app monitor: [ "$OCF_CHECK_LEVEL" != 10 ] || { once; result 1; }
  sleep 2
