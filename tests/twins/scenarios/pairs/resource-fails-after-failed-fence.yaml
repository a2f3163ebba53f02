about: A member of a group fails on the survivor while the fencing fails.
difference: restart-before-fencing
repeats: true
config:
  resources:
    here: {group: {disk: {monitor: 1s}, app: {monitor: 1s}}}
  constraints:
    - location: {resource: here, node: n1, score: 10}
steps: |
  agent power reboot: result 1
  power off n2
  wait until fencing history n2: *failed*
  kill disk on n1
  sleep 8
  look
