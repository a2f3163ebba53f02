about: The calls that only read are repeated too. Here each one fails unless the last was a moment ago.
covers: [pcmk_list_retries, pcmk_status_retries, pcmk_monitor_retries]
nodes: 1
config:
  fencing:
    devices:
      a: {params: {pcmk_host_check: dynamic-list}}
      b: {params: {pcmk_host_check: dynamic-list, pcmk_list_retries: 1}}
      c: {params: {pcmk_host_check: status}}
      d: {params: {pcmk_host_check: status, pcmk_status_retries: 1}}
      e: {params: {pcmk_host_list: x2}}
      f: {params: {pcmk_host_list: x2, pcmk_monitor_retries: 1}}
steps: |
  n1$ echo '[ -n "$(find /lab/$device -newermt "-2 seconds")" ] || { touch /lab/$device; result 1; }' >/lab/second-try
  agent a list: . /lab/second-try
  agent b list: . /lab/second-try
  agent c status: . /lab/second-try
  agent d status: . /lab/second-try
  agent e monitor: . /lab/second-try
  agent f monitor: . /lab/second-try
  configure

  n1? stonith_admin --quiet --list x1 | grep -v 'devices found' | sort
