# SPDX-License-Identifier: GPL-2.0-or-later
"""Cluster membership: agree with the other nodes' ccms on a view, and deliver it to the workers of this node.

    building        `build`, which makes the Machine from its settings
    membership      the Machine: dispatches events and messages
    lifecycle       start, stop and node incarnations
    review          the order in which the parts below act, and the retry timers
    agreement       proposing, accepting and installing views
    multicast       view-synchronous messages between workers
    multicast_queue the multicasts that wait to be sent
    reporter        publishing this node's report
    context         the shared state and the outbox
    connectivity    which nodes receive from which, according to heartbeat and the reports
    clique          the largest fully connected set of nodes
    flapping        excluding nodes that repeatedly fail and return
    responsiveness  excluding nodes whose ccm does not respond
    heartbeat_restarts  a deadline for the other nodes while heartbeat keeps restarting
    view_proof      proof, for workers, that the view is still current
    next_view       the members of a new view, and who joined or was lost
    view_status     whether a group has quorum and a view is settled
    last_man        withdrawing the right to start alone before the peer joins
    node_changes    adding and deleting nodes at run time
    forced_quorum   continuing without quorum on an operator's command
    tie_breaker     which half continues after an even split

Terms. A node *hears* another if its heartbeat reports that node as active and it is not excluded. A node's *group* is
the fully connected set that it belongs to. The *instance* is a view's number. A *promise* is a node's durable
commitment never to accept that instance or a lower one again. Fields named `life` identify a node incarnation, and
fields named `incarnation` identify one run of a ccm worker.

The protocol

1. Report. A node broadcasts its Report in a Reach whenever its view or the set of nodes that it hears changes. A little
   later it relays reports to nodes that cannot hear their authors. From the same reports every node computes the same
   group and the same coordinator, the most senior member. Nodes that crash together are declared dead within one
   keepalive. heartbeat announces when more are about to follow, so that one report and one proposal cover them all.
2. Propose. A coordinator whose group differs from its view proposes that group at once, with an instance one above the
   highest reported. It saves its own promise meanwhile.
3. Accept. A member accepts if it computes the same group and coordinator and has not promised this instance or a higher
   one. It saves the promise and the proposal first. Until it agrees, it replies with its Reach and keeps the proposal,
   to accept it as soon as its own heartbeat has caught up.
4. Install. When all members have accepted, none lacks a multicast, and nothing higher was promised, the coordinator
   saves the view, delivers it to its workers and reports that it holds it. A member installs the view that it promised
   as soon as any node reports holding it, because that proves that all members accepted, even if the coordinator has
   failed since.

A loss that all survivors have detected is agreed after two message delays, and installed everywhere after three. Timers
only repeat messages that may be lost, and exclude a node whose ccm does not respond.

Why it is safe

* A view id names one view (single DC). Only the worker run named in the id proposes under it, each time with a greater
  instance, and run ids are never reused.
* A view is delivered only after every member has promised it durably, in the node incarnation that the view names.
* Instances grow on every node, across crashes too. Each promise is greater than the last, and a view is installed only
  while it is the node's latest promise. A member may skip a view, but never returns to one.
* Majorities intersect. `model.quorum` explains why both nodes of a pair never have quorum separately, and
  `node_changes` why that holds while nodes are added and deleted.
* A restarted worker resumes its view only if all members still hold it or are about to, and it has promised nothing
  since. A new node incarnation never resumes a view.
* An incarnation that has left, or whose fencing is confirmed, is never a member again. The node starts a new one.

Sources: the two-phase agreement with numbered promises is single-decree Paxos (Lamport 2001) with all members as the
quorum, as in the virtual synchrony of Isis (Birman 1987). The events are those of Heartbeat's CCM.
"""
