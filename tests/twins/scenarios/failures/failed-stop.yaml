about: A node on which a stop fails is fenced, and the resource then starts elsewhere.
gate: corosync
config:
  resources:
    app: {monitor: 1s}
steps: |
  agent app stop: result 1
  n1$ crm_resource -r app --move --node n1
  order of app st*, power reboot *
