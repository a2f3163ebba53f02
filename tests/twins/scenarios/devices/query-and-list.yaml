about: stonith_admin --query runs only the monitor, and --list-targets only the list.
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
  n1$ stonith_admin --list-targets power

  agent power list: normal
  n1? stonith_admin --quiet --list-targets power | sort
