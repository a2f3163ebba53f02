# SPDX-License-Identifier: GPL-2.0-or-later
"""Replicates the transient attributes of all nodes, and writes them to the CIB's status section.

    attrd              the state machine: dispatch and timers
    context            the outbox, and the owner of each node's attributes
    requests           requests of local programs, forwarded to the owners
    cluster_waits      requests that wait until every member has a value
    owner              changes of the attributes that this attrd owns
    table              the attributes, and how replicas merge
    table_sync         loading the table after a start, and repairing it
    remote_attributes  restoring and pruning the attributes of remote nodes
    saved_attributes   attributes that outlast a restart of the cluster software
    carriers           the state of the links that resources require
    link_failures      ending the failures that such a link explains
    cib_writer         writing to the CIB, one request at a time

Each node's attributes have one owner: the node's own attrd, or the oldest member's while the node is not a member. Only
the owner changes them, so concurrent increments are not lost. It gives each value a stamp, multicasts it to the
members, and writes it to the CIB. A node that joins, or may have missed a multicast, exchanges tables with the others,
and the greater stamp wins.

A new incarnation of a node, after a boot or a clean shutdown, starts without attributes. A restart of attrd alone loses
none. A remote node is never a member, and its attributes last until the DC clears them.
"""
