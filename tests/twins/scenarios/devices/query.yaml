about: stonith_admin --query runs the monitor, and the list only if that fails.
nodes: 1
show: [queries]
config:
  fencing:
    devices:
      power: {params: {pcmk_host_list: x1}}
steps: |
  agent power list: result 1
  n1$ stonith_admin --query power

  n1$ stonith_admin --query nothing

  agent power monitor: result 1
  n1$ stonith_admin --query power
