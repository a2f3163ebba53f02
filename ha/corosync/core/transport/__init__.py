# SPDX-License-Identifier: GPL-2.0-or-later
"""The worker heartbeat on corosync: messages between nodes, and the state of nodes, links and peer daemons.

machine    passes each event to the part that handles it
workers    the workers of this node, and the routing of their messages
channels   what is exchanged with each peer, and how a loss of messages becomes visible
nodes      the state of the other nodes and of the links to them
frames     the format of the messages between these workers
"""
