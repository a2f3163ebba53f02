# SPDX-License-Identifier: GPL-2.0-or-later
"""Administers the nodes' machines as root. This is the map. Imports point down it, which pyproject.toml enforces.

    self_test                           tests two empty machines with a temporary cluster
    nodes                               creates a cluster and changes its nodes, with parts of the next four
    adoption, backup, roll, rotation    the commands that coordinate several nodes; none imports another
    node_copy                           the one list of what a node needs; reads it here, installs it elsewhere
    services                            starts, stops and enables the cluster software
    starting                            starts nodes, and waits until they are online
    stopping_all                        stops all resources, and then the other nodes
    swap_attributes                     carries transient attributes between Pacemaker and Heartbeat
    command_names                       gives the names of Pacemaker's tools to Heartbeat, and back
    key_harms                           asks whether the peers can follow a change of this node's keys
    keys, lifecycle, pacemaker_unit     this node's authkeys; start and stop; the unit by which pcs does that
    setup                               the files of a new node
    kit                                 what all work on several nodes needs

To add a command that runs steps on the nodes, follow `rotation`:

1. Write a module with its requests, a class `Node(kit.server.Server)` that serves them, and a function that sends them
   with `kit.peers.Peers` under `kit.lock.cluster_lock`. Each request must be safe to repeat.
2. Enter it in the map, in SERVERS, and in the contract in pyproject.toml.
3. Call the function from a verb in ha/cli/ha.
"""

SERVERS = {
    "adoption": "ha.admin.adoption.node",
    "backup": "ha.admin.backup.node",
    "nodes": "ha.admin.nodes.node",
    "roll": "ha.admin.roll.successor",
    "rotation": "ha.admin.rotation.node",
    "self-test": "ha.admin.self_test.node",
}
"""The module whose class `Node` answers the hidden verb `ha cluster serve NAME`."""
CONNECTION = "connection"
"""With this NAME, the verb serves all steps of a command. Release 0.4.0 starts a process for each request instead."""
VERBS_OF_0_3_0 = {
    "adoption": ("cluster", "serve-move"),
    "backup": ("cluster", "serve-backup"),
    "roll": ("cluster", "finish-roll"),
    "rotation": ("keys", "serve-rotation"),
}
"""Release 0.3.0 calls and answers only these verbs, so a request without a connection uses them."""
