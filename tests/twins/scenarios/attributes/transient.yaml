about: A transient attribute is set, added to, read from every node and deleted.
covers: [Nodes]
steps: |
  n1$ attrd_updater -n load -U 3
  n1$ attrd_updater -n load -U 5 -N n2
  n2$ attrd_updater -n load -U value+=2
  n2$ attrd_updater -n count -U value++
  n1$ crm_attribute -l reboot -n text -v 'a b=c'

  n2? attrd_updater -n load -Q -A | sort; attrd_updater -n load -Q -N n1; crm_attribute -N n1 -l reboot -n text -G -q
  n2$ attrd_updater -n load -D

  n2$ crm_attribute -l reboot -n load -G
