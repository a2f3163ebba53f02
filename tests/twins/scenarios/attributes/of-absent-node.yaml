about: An attribute can be set for a node that is down, and in a set of its own.
nodes: 3
steps: |
  stop n3

  n1$ attrd_updater -n note -U away -N n3
  n1$ attrd_updater -n colour -U red -s extras

  n2? attrd_updater -n note -Q -N n3
  n2? cibadmin -Q --xpath '//instance_attributes[@id="extras"]/nvpair' | grep -o 'value="[^"]*"'
  start n3
