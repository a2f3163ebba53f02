about: The cluster stops retrying a fence after stonith-max-attempts failures, until something changes.
covers: [stonith-max-attempts]
config:
  options: {stonith-max-attempts: 2}
  fencing:
    devices:
      power: {params: {pcmk_reboot_retries: 1}}
  resources:
    app: {monitor: 1s}
steps: |
  agent power reboot: result 1
  agent app stop: result 1
  kill app on n2
  wait for 2 times power reboot n2
  sleep 10
  look

  agent power reboot: normal
  n1$ crm_attribute -n cluster-recheck-interval -v 10min
