# SPDX-License-Identifier: GPL-2.0-or-later
"""The worker ccm on corosync: views, quorum and multicast. docs/internals/corosync.md has the rules.

    building    `build`, which makes the Machine from its settings
    machine     the Machine: dispatches events and messages
    context     the outbox, with the durable state and this node's incarnation
    state       what is kept on disk
    wire        the messages between the workers of different nodes
    ring        what corosync reports: the ring, the group and its verdict on quorum
    absences    how long a round waits for a worker that is missing or silent
    agreement   the rounds in which the members report, accept and install a view
    proposal    the next view, as a function of the reports
    last_man    withdrawing the right to start alone before another node joins
    wait_for_all  ending corosync's wait for a peer that is known to be down
    views       installing a view, eviction, and the events for this node's workers
    doubt       whether the installed view may be out of date
    continuity  whether a restart of this worker may hide a gap in its quorum
    endings     incarnations that have left or were fenced
    multicast   view-synchronous messages between workers
    operators   the requests of an operator's commands
    absent_peer quorum for one of two nodes that has the quorum device's vote and has fenced the other

corosync delivers messages and changes of the group in one order, so all members run the same round on the same input:

1. After any change, each member multicasts its Report.
2. When no report waits for another, each member computes the same Proposal, saves it and multicasts Accept.
3. When all members have accepted, each installs the view. Any change or further report begins a new round instead.

If the reports show that everybody holds the right view already, the round ends after the first step. So the restart of
a worker changes no view.
"""
