# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha cluster backup`, `restore` and `destroy`. Functions raise ClientError.

The command's node coordinates, with requests that can be repeated:

    saving, restoring, destroying   the order of the steps of each command
    requests                        what the coordinator sends to a node, and the answers
    archive                         the format of a backup

On each node:

    node            serves the requests
    removing        removes the files that `ha.admin.node_copy` lists, and the state
    occupancy       which files show that a machine is not empty
    stored_state    the CIB and the node list on disk
    addresses       where a node can be reached, and whether a node of the original cluster answers there
    probing         asks the agents whether resources still run
"""
