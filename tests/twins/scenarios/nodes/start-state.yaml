about: PCMK_node_start_state=standby lets a node join in standby.
covers: [Host-Local Configuration]
config:
  resources:
    app: {monitor: 1s}
steps: |
  n2$ echo PCMK_node_start_state=standby >>/etc/default/pacemaker
  stop n2

  start n2
