about: A monitor for the role Stopped finds a resource that was started by hand on another node.
covers: [role]
config:
  resources:
    app: {monitor: [{interval: 1s}, {interval: 2s, role: Stopped, start-delay: 2s}], meta: {multiple-active: stop_unexpected}}
steps: |
  n1$ echo 0 >/lab/state/n1/app
  wait for app stop n1
