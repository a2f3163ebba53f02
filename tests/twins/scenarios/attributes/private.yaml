about: A private attribute is known on every node, but is not in the CIB, and is gone when its node leaves.
steps: |
  n2$ attrd_updater -n secret -U 1 -p
  n1$ attrd_updater -n secret -U 2

  n1? attrd_updater -n secret -Q -A | sort
  stop n2

  n1? attrd_updater -n secret -Q -A | sort
