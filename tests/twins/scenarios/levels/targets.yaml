about: A level applies to a node by its name, by a pattern or by an attribute, and the name wins.
nodes: 3
config:
  fencing:
    devices: {by-name: {}, by-pattern: {}, by-attribute: {}}
    levels:
      - {target: x1, index: 2, devices: [by-name]}
      - {target-pattern: "^x", index: 1, devices: [by-pattern]}
      - {target-attribute: rack, target-value: b, index: 1, devices: [by-attribute]}
steps: |
  n1$ crm_attribute -N n3 -n rack -v b
  n1$ stonith_admin --reboot x1
  n1$ stonith_admin --reboot x2

  power off n3
