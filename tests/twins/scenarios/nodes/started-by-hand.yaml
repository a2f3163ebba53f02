about: A service that was started by hand while the cluster was stopped on its node is found when the node returns.
covers: [RestartTest]
config:
  resources:
    app: {meta: {resource-stickiness: 100, multiple-active: block}}
steps: |
  stop n2

  n2$ echo 0 >/lab/state/n2/app
  start n2
