about: Resources of a node that cannot be fenced stay down until an operator confirms that it is off.
nodes: 3
repeats: true
config:
  fencing:
    devices:
      power: {params: {pcmk_host_list: n1 n2}}
  resources:
    app: {monitor: 1s}
  constraints:
    - location: {resource: app, node: n3, score: 10}
steps: |
  power off n3
  wait until fencing history n3: *failed*
  sleep 2
  look

  n1$ stonith_admin --confirm n3
