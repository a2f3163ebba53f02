# SPDX-License-Identifier: GPL-2.0-or-later
"""The swarm's runs with two nodes.

setup         how a pair is fenced, and what its nodes must therefore do when they lose each other
guarantees    the checkers, which compare that with what the agents and the switch really do
outages       one loss of the peer, and what happens to the survivor meanwhile
repaired_node the node that ran last boots out of reach, in a pair with an arbiter
swarm         the run of one seed
"""
