about: The node that ran last starts alone, and its fence device reports that the peer is off.
difference: starting-alone
config:
  fencing:
    devices:
      power: {params: {pcmk_host_list: n1 n2}, meta: {detect-power-off: true}}
  resources:
    app: {monitor: 1s}
  constraints:
    - location: {resource: app, node: n1, score: 10}
steps: |
  n1$ crm_attribute -n fencing-drill-interval -D
  sleep 10
  power off n2
  agent power status: [ "$target" = n1 ] || result 2

  power off n1
  start n1
  sleep 12
