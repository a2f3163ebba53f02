about: During a slow fencing, the survivor keeps its group, and its peer's group waits.
config:
  resources:
    here: {group: {disk: {monitor: 1s}, app: {monitor: 1s}}}
    there: {group: {ip: {monitor: 1s}, web: {monitor: 1s}}}
  constraints:
    - location: {resource: here, node: n1, score: 10}
    - location: {resource: there, node: n2, score: 10}
steps: |
  agent power reboot: until [ -e /lab/go ]; do sleep 0.2; done
  power off n2
  wait for power reboot n2
  sleep 3
  n1? crm_node -q
  look

  n1$ touch /lab/go
  order of * start *
