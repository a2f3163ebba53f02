about: A resource fails on the survivor during the fencing. It is restarted there, and the peer's resource joins it.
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
  kill app on n1
  wait until fail count app: n1=1
  n1$ touch /lab/go
