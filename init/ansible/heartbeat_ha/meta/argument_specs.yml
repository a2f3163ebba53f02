# SPDX-License-Identifier: GPL-2.0-or-later
argument_specs:
  main:
    short_description: Install Heartbeat, form a cluster, and apply its YAML file
    description: The manual has an example in docs/howto/ansible.md.
    options:
      heartbeat_ha_cluster_name:
        description: The cluster's name.
        type: str
        required: true
      heartbeat_ha_group:
        description: The inventory group that holds all nodes of the cluster, and no other host.
        type: str
        default: heartbeat
      heartbeat_ha_package:
        description: The .deb or .rpm file on the control node. Without it, Heartbeat must be installed already.
        type: str
        default: ""
      heartbeat_ha_extra_packages:
        description: Further packages to install from the hosts' own sources. The agents' names are translated for Ubuntu and RHEL.
        type: list
        elements: str
        default: [resource-agents, fence-agents]
      heartbeat_ha_config:
        description: The cluster's YAML file on the control node. It is not a template. Without it, nothing is applied.
        type: str
        default: ""
      heartbeat_ha_merge:
        description: Whether to keep the entries that the file lacks, as `ha apply --merge` does.
        type: bool
        default: false
      heartbeat_ha_layer:
        description: The cluster layer.
        type: str
        choices: [heartbeat, corosync]
        default: heartbeat
      heartbeat_ha_profile:
        description: How soon a silent node is declared dead. Without it, a new cluster gets the times for its machines.
        type: str
        choices: ["", default, fast, vm]
        default: ""
      heartbeat_ha_directives:
        description: Further lines of ha.cf. An entry can have several lines.
        type: list
        elements: str
        default: []
      heartbeat_ha_node_name:
        description: The host's name in the cluster. The default is its host name.
        type: str
        default: ""
      heartbeat_ha_addresses:
        description: The host's IP address on each of the cluster's networks. The default is ansible_host.
        type: list
        elements: str
      heartbeat_ha_start_at_boot:
        description: Whether the node starts at boot.
        type: bool
        default: true
      heartbeat_ha_manage_firewall:
        description: Whether to add the service heartbeat-ha to the default zone of a running firewalld.
        type: bool
        default: false
      heartbeat_ha_timeout:
        description: How many seconds to wait for the nodes, and for the outcome of the file.
        type: int
        default: 300
