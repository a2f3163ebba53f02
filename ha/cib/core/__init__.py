# SPDX-License-Identifier: GPL-2.0-or-later
"""The logic of the cib: one CIB primary in the cluster, a replica on every node, and no acknowledged change is lost.

machine     dispatches events to the parts below
context     the outbox and the state that all parts share
On every node:
journal     group commit to disk
readers     queries, publication in shared memory, and subscribers
users       the user behind a request
callers     local writes, and their forwarding to the CIB primary
peer_wait   whether changes wait for the fencing of the peer in a two-node cluster
member      the follower's side of replication
tickets     the report on this node's tickets, and the primary's merge of all reports
forks       reporting a newer configuration that forced quorum discards
On the CIB primary:
writer      the phases of a ballot; start reading here
ballots     the numbers that order primaries and their CIBs
admission   retries, validation and quorum checks of writes
followers   the log, and each follower's progress in it
stragglers  followers that make no progress
commits     the commit point
undo        taking back the uncommitted changes of a node that has lost its only peer
replies     answers to writes
storage     how many disks must store a change

The `replica` with its versions, and its `loading` from disk, are in ha.cib.model, because a backup needs them too.
"""
