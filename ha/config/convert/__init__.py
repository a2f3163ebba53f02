# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha config convert`: converts configurations of Heartbeat, corosync and Pacemaker to ours, and our CIB to
Pacemaker's.

    model             the result of a conversion: files, and remarks on what changed or was lost
    haresources       haresources and ha.cf => a CIB and an ha.cf with a CRM
    legacy_ha_cf      the ha.cf part of that
    agent_arguments   arguments of resource.d scripts => parameters of OCF agents
    corosync          corosync.conf => ha.cf
    older_cib         a CIB of an older schema => the current schema
    dtd_cib           a CIB of Heartbeat 2 => Pacemaker 1.0 syntax, with dtd_rules, dtd_resources and dtd_constraints
    attribute_sets    moves options between sets without changing which value applies
    node_case         node names => lower case
    two_nodes         keeps failover working between two nodes without fencing
    node_attributes   transient node attributes => a script that sets them
    sbd               remarks on fence devices that need the sbd daemon
    cib_text          reads, edits and prints a CIB
    pacemaker         our CIB => one that Pacemaker accepts
    extensions        remarks on the settings and agents that Pacemaker lacks
    way_back          what the installed Pacemaker would make of the cib.xml that a node keeps for it
"""
