# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha config convert`: configurations of other times and of other cluster managers into ours, and back.

model            what a conversion hands back: files, and remarks on what is not as it was
haresources      haresources and ha.cf => a CIB and an ha.cf with a CRM
agent_arguments  what the arguments of a resource.d script are called by the OCF agent of the same name
corosync_conf    reading corosync.conf
corosync         corosync.conf => ha.cf
older_cib        a CIB of an older schema => the present words
dtd_cib          a CIB of Heartbeat 2 => the words of 1.0; its parts are dtd_rules, dtd_resources and dtd_constraints
attribute_sets   moving options between sets without changing which value applies
node_case        node names => lower case
two_nodes        keeping the takeover between two nodes without fencing
node_attributes  transient node attributes => a script that sets them
cib_text         reading, editing and printing a CIB
pacemaker        our CIB => one that Pacemaker accepts
command          the command line
"""
