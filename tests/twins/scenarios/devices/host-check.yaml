about: pcmk_host_check decides how the fencer learns which machines a device can fence.
covers: [pcmk_host_check, pcmk_host_list]
nodes: 1
config:
  fencing:
    devices:
      listing: {}
      static: {params: {pcmk_host_list: "x2,x7 x8"}}
      asking: {params: {pcmk_host_check: status}}
      nolist: {agent: fence_twin_nolist}
      bare: {agent: fence_twin_bare}
      any: {params: {pcmk_host_check: none, pcmk_host_list: x1}}
      dynamic: {params: {pcmk_host_check: dynamic-list, pcmk_host_list: x7}}
steps: |
  n1? stonith_admin --quiet --list x1 | grep -v 'devices found' | sort
  n1? stonith_admin --quiet --list x7 | grep -v 'devices found' | sort
  n1? stonith_admin --quiet --list x9 | grep -v 'devices found' | sort
  n1? stonith_admin --quiet --list-registered | grep -v 'devices found' | sort
