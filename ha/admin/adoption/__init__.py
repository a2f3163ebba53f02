# SPDX-License-Identifier: GPL-2.0-or-later
"""Moves a running cluster on corosync from Pacemaker to Heartbeat, or back, while its services keep running.

One node coordinates, and sends requests to all nodes by the remote shell. Both directions take the same steps, and each
step looks at the present state first. So an interrupted move can be repeated or reversed, from any node.

    model         the requests, the nodes' answers, and the record of an unfinished move      pure
    differences   the check's findings about the cluster as a whole                           pure
    outages       its findings about the differences that can cost an outage                  pure
    dlm           the finding about DLM's fence program                                       pure
    sbd           the findings about sbd and watchdogs
    maintenance   the changes of the CIB that keep the cluster from acting                    pure
    carried       what neither manager stores on disk, and how it is restored                 pure
    readiness     when the new manager may act                                                pure
    node_check    on each node: the findings about its files
    node          on each node: serves the requests
    leftovers     on each node: the files that one manager leaves for the other
    tools         runs cibadmin and the other tools of either manager
    survey        the check
    move          the steps, in order
"""
