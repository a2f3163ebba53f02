about: A resource fails on the survivor while the fence agent runs.
difference: restart-before-fencing
config:
  resources:
    app: {monitor: 1s}
  constraints:
    - location: {resource: app, node: n1, score: 10}
steps: |
  agent power reboot: until [ -e /lab/go ]; do sleep 0.2; done
  power off n2
  wait for power reboot n2
  kill app on n1
  sleep 5
  look

  n1$ touch /lab/go
