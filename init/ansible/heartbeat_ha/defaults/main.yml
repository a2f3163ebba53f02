# SPDX-License-Identifier: GPL-2.0-or-later
# meta/argument_specs.yml describes these variables.
heartbeat_ha_group: heartbeat
heartbeat_ha_package: ""
heartbeat_ha_extra_packages: [resource-agents, fence-agents]
heartbeat_ha_config: ""
heartbeat_ha_merge: false
heartbeat_ha_layer: heartbeat
heartbeat_ha_profile: ""
heartbeat_ha_directives: []
heartbeat_ha_node_name: ""
heartbeat_ha_addresses: ["{{ ansible_host | default(inventory_hostname) }}"]
heartbeat_ha_start_at_boot: true
heartbeat_ha_manage_firewall: false
heartbeat_ha_timeout: 300
