about: pcmk_host_map and pcmk_host_argument decide under which name and option the agent gets its target.
covers: [pcmk_host_map, pcmk_host_argument]
nodes: 1
config:
  fencing:
    devices:
      mapped: {params: {pcmk_host_map: "x1:outlet-x1;x3=2,3 x4:My\\ VM"}}
      renamed: {params: {pcmk_host_list: x5, pcmk_host_argument: outlet}}
      silent: {params: {pcmk_host_list: x6, pcmk_host_argument: none}}
      fixed: {params: {pcmk_host_list: x7, plug: 9}}
      open: {params: {pcmk_host_list: x8, password: "a b=c"}}
steps: |
  agent mapped reboot: result 0
  agent renamed reboot: result 0
  agent silent reboot: result 0
  agent fixed reboot: result 0
  agent open reboot: result 0
  n1$ for each in x1 x3 x4 x5 x6 x7 x8; do stonith_admin --reboot $each || exit; done
