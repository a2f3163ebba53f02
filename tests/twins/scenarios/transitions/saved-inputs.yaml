about: pe-input-series-max limits the saved inputs of the scheduler.
covers: [pe-input-series-max]
nodes: 1
config:
  options: {pe-input-series-max: 0}
  resources:
    app: {}
steps: |
  n1$ rm -f /var/lib/{pacemaker,heartbeat}/pengine/pe-input-*
  n1$ crm_resource -r app --restart
  n1? find /var/lib/{pacemaker,heartbeat}/pengine -name 'pe-input-*' | head -n 1 | wc -l

  n1$ crm_attribute -n pe-input-series-max -v 100
  n1$ crm_resource -r app --restart
  n1? find /var/lib/{pacemaker,heartbeat}/pengine -name 'pe-input-*' | head -n 1 | wc -l
