about: A split heals while the fence agent runs. The agent then fails, and both nodes keep their resources.
config:
  options: {stonith-max-attempts: 1}
  fencing:
    devices:
      power: {params: {pcmk_reboot_retries: 1}}
  resources:
    app: {monitor: 1s}
    web: {monitor: 1s}
  constraints:
    - location: {resource: app, node: n1, score: 10}
    - location: {resource: web, node: n2, score: 10}
    - location: {resource: power, node: n1, score: 10}
repeats: true
steps: |
  agent power reboot on n1: until [ -e /lab/go ]; do sleep 0.2; done; result 1
  agent power reboot on n2: result 1
  isolate n2
  wait for power reboot n2
  wait for power reboot n1
  sleep 2
  heal
  sleep 6
  n1$ touch /lab/go
  wait until node n2: online
