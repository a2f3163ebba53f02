about: With no-quorum-policy=ignore, the survivor keeps its resource, and its peer's waits for the fencing.
repeats: true
config:
  options: {no-quorum-policy: ignore}
  resources:
    app: {monitor: 1s}
    web: {monitor: 1s}
  constraints:
    - location: {resource: app, node: n1, score: 10}
    - location: {resource: web, node: n2, score: 10}
steps: |
  agent power reboot: result 1
  power off n2
  wait until fencing history n2: *failed*
  sleep 4
  look
