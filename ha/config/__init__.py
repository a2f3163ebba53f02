# SPDX-License-Identifier: GPL-2.0-or-later
"""The cluster's configuration: its YAML form, its validation, and its conversion from and to other formats.

form                 the YAML form
validation           the mistakes that the CIB's schema allows; it imports neither `form` nor `convert`
convert              the configurations of Heartbeat, corosync and Pacemaker
agents               the catalog of installed agents, with agent_files, agent_metadata, agent_cache and unit_limits
alert_addresses, alert_parameters
                     what the shipped alert agents accept
cluster_options      the options as `ha option` describes them
remote_nodes         the remote and guest nodes that a configuration defines
without_effect       the settings that nothing acts on
cib_findings, cluster_findings
                     what `crm_verify` reports, and the part that it shares with `ha status`
timing_conditions    the conditions that the deadlines must meet together
watchdog_findings    warnings about this node's watchdog driver
spelling, name_lists suggestions and lists of names for messages
"""
