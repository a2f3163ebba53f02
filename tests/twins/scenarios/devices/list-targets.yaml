about: What stonith_admin --list-targets prints for a device that has other machines besides the node.
difference: list-targets
nodes: 1
steps: |
  n1? stonith_admin --quiet --list-targets power | sort
