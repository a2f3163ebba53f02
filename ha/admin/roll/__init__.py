# SPDX-License-Identifier: GPL-2.0-or-later
"""Patches, reboots or upgrades one node after another, while the services run on the other nodes.

The progress is recorded in the cluster (`ha.client.source.roll_record`), and every step can be repeated. So an
interrupted roll continues from any node.

    job             what the operator has asked for                                 pure
    order           which node is next                                              pure
    replicas        where instances are promoted, and which could take over         pure
    problems        which problems of the status are new                            pure
    findings        which warnings of the resource drill stop a roll                pure
    release_0_3_0   how that release recognises a problem                           pure
    cluster         reads and changes the cluster, through this node's workers
    hosts           runs commands on the nodes, and reboots them
    steps           the steps for one node
    handover        how another node, the successor, rolls the node that runs the roll, and those after it
    run             the checks before the first node, and the steps for all nodes
    successor       the server on that node
"""
