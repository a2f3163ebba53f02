about: A device fences while it is merely not started, but not when it is disabled, or banned from the node.
covers: [target-role]
show: [senders]
config:
  fencing:
    devices:
      power: {params: {pcmk_host_list: x1}}
steps: |
  n1$ crm_resource -r power --ban --node n1

  n1$ stonith_admin --reboot x1

  n1$ crm_resource -r power --meta -p target-role -v Stopped

  n1$ stonith_admin --reboot x1

  n1$ crm_resource -r power --meta -d target-role
  n1$ crm_attribute -n stop-all-resources -v true

  n1$ stonith_admin --reboot x1
