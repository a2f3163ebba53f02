# SPDX-License-Identifier: GPL-2.0-or-later
"""Reads the data that commands need.

The CIB            cib, cib_choice, delayed_writes, file, access, hidden_parts, generation, checksums
Its parts          names, nodes, pairs, option_pairs, operation_history, pending_operations
Unfinished work    roll_record, restore_maintenance
This node          workers, optional, attributes, cluster_layer, corosync_nodes, tie_breaker, log_lines, command_names,
                   dlm
The other nodes    idle, waits, member_reports, member_evidence, arbiter
Input              durations, xml_input, report_archive
"""
