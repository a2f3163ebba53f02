about: pcmk_monitor_timeout replaces the timeout of a device's start and monitor, also when it is longer.
covers: [pcmk_monitor_timeout]
nodes: 1
config:
  fencing:
    devices:
      patient: {params: {pcmk_host_list: x1, pcmk_monitor_timeout: 10}, operations: [{name: start, timeout: 2s}]}
      strict: {params: {pcmk_host_list: x2, pcmk_monitor_timeout: 2}, operations: [{name: start, timeout: 10s}]}
steps: |
  agent patient monitor: sleep 4
  agent strict monitor: sleep 4
  configure
