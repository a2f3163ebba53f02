# SPDX-License-Identifier: GPL-2.0-or-later
"""Remote nodes and guest nodes in the simulator. connectd is the production core; everything beyond it is a fake.

tcp         connections that retransmit, stay half-open, and are reset
adapter     replaces `ha.remote.io`
executor    the operations of resources in pacemaker-remoted
daemon      pacemaker-remoted: its clients, its protocol, its proxy and its shutdown
hosts       remote hosts, and guests that live inside a resource
faults      the swarm's fault injectors for them
swarm       the swarm's runs with remote nodes
"""
