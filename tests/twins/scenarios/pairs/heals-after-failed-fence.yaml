about: Neither node can fence the other. Each keeps its own resource, during the split and after it.
repeats: true
config:
  options: {stonith-max-attempts: 1}
  resources:
    app: {monitor: 1s}
    web: {monitor: 1s}
  constraints:
    - location: {resource: app, node: n1, score: 10}
    - location: {resource: web, node: n2, score: 10}
    - location: {resource: power, node: n1, score: 10}
steps: |
  agent power reboot: result 1
  isolate n2
  wait for power reboot n1
  wait until fencing history n2: *failed*
  sleep 3
  look
  heal
  wait until node n2: online
