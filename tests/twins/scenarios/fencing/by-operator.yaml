about: An operator fences two nodes in turn, one of them the DC. The history has both on every node.
covers: [StonithdTest]
nodes: 3
config:
  resources:
    app: {monitor: 1s}
steps: |
  n2$ stonith_admin --reboot n1

  start n1

  n1$ stonith_admin --fence n2

  start n2

  n2? stonith_admin --history '*' --output-as=xml --verbose | grep -o 'target="[^"]*"' | sort
  n2$ stonith_admin --history n1 --cleanup
