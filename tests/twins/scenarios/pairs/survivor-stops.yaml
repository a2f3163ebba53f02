about: The survivor is shut down while the fence agent runs.
config:
  resources:
    app: {monitor: 1s}
    web: {monitor: 1s}
  constraints:
    - location: {resource: app, node: n1, score: 10}
    - location: {resource: web, node: n2, score: 10}
steps: |
  agent power reboot: until [ -e /lab/go ]; do sleep 0.2; done
  power off n2
  wait for power reboot n2
  begin to stop n1
  sleep 5
  look

  n1$ touch /lab/go
  wait until host n1: cluster stopped
