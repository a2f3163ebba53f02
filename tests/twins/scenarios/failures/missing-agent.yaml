about: A resource whose agent is missing on a node runs elsewhere.
config:
  resources:
    app: {agent: "ocf:twin:legacy", monitor: 1s}
steps: |
  n2$ rm /usr/lib/ocf/resource.d/twin/legacy
  configure
