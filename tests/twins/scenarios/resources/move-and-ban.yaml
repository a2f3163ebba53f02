about: A resource is moved, banned and set free again, and a move with a lifetime ends by itself.
covers: [Resource Constraints]
config:
  resources:
    app: {monitor: 1s}
steps: |
  n1$ crm_resource -r app --move --node n1

  n1$ crm_resource -r app --ban --node n1

  n1$ crm_resource -r app --clear
  n1$ crm_resource -r app --move --node n1 --lifetime PT8S
  wait for app start n2
  time from the step to app start n2: 7 to 15 s
