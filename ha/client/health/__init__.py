# SPDX-License-Identifier: GPL-2.0-or-later
"""Whether a load balancer may send requests to this node.

Problem. A node's copy of the CIB says "running here" long after that has become wrong: in a partition, after a freeze,
or when its workers are gone. The CIB also does not show a stop that is in progress.

Rule. The answer is yes only if a new probe shows that the workers answer, that the node is in a view with quorum, that
other members confirm this view, and that lrmd has the resource in the role. The CIB can only turn a yes into a no.
After the node has joined, its CIB counts only once it has caught up with the DC's: it may hide a second primary.
One of two nodes whose peer cannot take over while it runs needs neither an answer from a silent peer nor, as a
survivor, quorum.

probe      asks the workers and the other members
placement  what the CIB says about this node
pair       whether this node would keep its resources without its peer
verdict    the decision, as pure functions
"""
