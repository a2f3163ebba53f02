# SPDX-License-Identifier: GPL-2.0-or-later
"""Patches, reboots or upgrades one node after another, while the services run on the other nodes.

The progress is recorded in the cluster (`ha.client.source.roll_record`), and every step can be repeated. So an
interrupted roll continues from any node.

    job             what the operator has asked for, and the order of the nodes     pure
    problems        which problems of the status are new                            pure
    release_0_3_0   how that release recognises a problem                           pure
    cluster         reads and changes the cluster, through this node's workers
    hosts           runs commands on the nodes, and reboots them
    steps           the steps for one node
    run             the checks before the first node, and the steps for all nodes
    handover        how another node, the successor, rolls the node that runs the roll
"""
