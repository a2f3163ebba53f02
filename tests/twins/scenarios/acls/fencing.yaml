about: ACLs do not apply to the fencer, so a member of haclient without any role may query devices, fence and confirm.
covers: [enable-acl, Fencing]
steps: |
  n1$ useradd -G haclient bob && crm_attribute -n enable-acl -v true

  n1$ runuser -u bob -- cibadmin -Q
  n1? runuser -u bob -- stonith_admin --list-registered --quiet | grep -w power
  n1$ runuser -u bob -- stonith_admin --query power
  n1$ ! runuser -u bob -- stonith_admin --register spare --agent fence_twin
  n1$ ! runuser -u bob -- stonith_admin --deregister power
  n1$ ! runuser -u bob -- stonith_admin --register-level n2 --index 1 --device power
  n1$ ! runuser -u bob -- stonith_admin --deregister-level n2 --index 1

  n1$ runuser -u bob -- stonith_admin --reboot n2

  n1$ runuser -u bob -- stonith_admin --history '*' --cleanup

  n1$ runuser -u bob -- stonith_admin --confirm n2
