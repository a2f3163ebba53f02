about: What a resource agent finds in its environment.
gate: corosync
layers: [corosync]
nodes: 1
variables: [user, "OCF_*", "HA_cluster_type", "HA_quorum_type", "*_mcp", "PCMK_cluster_type", "PCMK_service", HOME,
  "start:!*_meta_interval", "stop:!*_meta_interval", "probe:!*_meta_interval", "stop:!*_meta_name", "probe:!*_meta_name"]
config:
  resources:
    app:
      params: {fixed: "two words", with-dash: "$x", live: ""}
      meta: {target-role: Started, own-meta: 1}
      operations: [{name: monitor, interval: 1s, timeout: 7s, on-fail: restart}, {name: start, timeout: 9s}]
steps: |
  kill app on n1
