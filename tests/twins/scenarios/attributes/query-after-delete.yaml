about: An attribute is queried after its deletion. Pacemaker shows an empty value to every caller, and we only to stock agents.
difference: deleted-attribute-is-absent
nodes: 1
steps: |
  n1? attrd_updater -n load -Q -N n1
  n1$ attrd_updater -n load -U 3
  n1$ attrd_updater -n load -D
  n1? attrd_updater -n load -Q -N n1
  n1? OCF_RESOURCE_PROVIDER=heartbeat attrd_updater -n load -Q -N n1
