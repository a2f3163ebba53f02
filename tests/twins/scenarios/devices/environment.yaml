about: What a fence agent finds in its environment.
nodes: 1
variables: [user, "OCF_*", "!OCF_OUTPUT_FORMAT", "CRM_*", "PCMK_service", "HA_cluster_type", HOME]
layers: [corosync]
steps: |
  n1$ stonith_admin --reboot x1
