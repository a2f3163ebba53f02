about: All nodes share the delay of an attribute, so a resource stays when they lose their uplink one after the other.
config:
  resources:
    app: {}
  constraints:
    - location: {resource: app, rule: {score: 100, all: [{attribute: link, operation: eq, value: up}]}}
    - location: {resource: app, node: n2, score: 10}
steps: |
  n2$ attrd_updater -n link -B up -d 6s
  n1$ attrd_updater -n link -U up
  wait until attribute link: n1=up, n2=up

  n2$ attrd_updater -n link -U down
  sleep 2
  n1$ attrd_updater -n link -U down
  wait until attribute link: n1=down, n2=down
