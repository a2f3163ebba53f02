about: Rules give a device other parameters on each node, and a secret reaches the agent but not the CIB.
show: [senders]
config:
  fencing:
    devices:
      power: {params: {pcmk_host_list: x1}}
  constraints:
    - location: {resource: power, node: n1, score: -INFINITY}
steps: |
  n1$ cibadmin -M -c -X '<primitive id="power"><instance_attributes id="on-n2" score="5"><rule id="r" score="0"><expression id="e" attribute="#uname" operation="eq" value="n2"/></rule><nvpair id="o" name="password" value="for-n2"/></instance_attributes></primitive>'

  n1$ stonith_admin --reboot x1
