# SPDX-License-Identifier: GPL-2.0-or-later
"""What only the DC does. `dc.Dc` creates the parts, and is dropped with all of them when the node loses the role.

The collaborators that many parts use are passed in two records, `member.local_state` and `shared_parts`.

The CIB
    cib_session         makes the local cib the CIB primary, and tracks the DC's writes and queries
    cib_follower        reacts to changes that others make
    status_writer       the DC's copy of the status section
    node_states         writes which nodes are members; `history` writes the results of operations
    cluster_properties  writes quorum, the DC and the node list
    fail_counts         fail counts and other attributes, through attrd

Nodes
    joins               which members have sent their history
    returning_primaries postpones the join of a fenced primary until its successor is promoted
    fencing             fencing requests
    recovery            what happens to a node that is not in the view; `departures` carries that out
    last_quorum         delays a shutdown that ends quorum until the resources have stopped
    proof               what one of two nodes needs that ran last and has started alone
    absent_peer         lets one of two nodes go on once it has fenced the other
    fenced_peer         waits for quorum when one of two nodes has fenced the other
    implied_stops       has clones notified of the instances that a fencing has ended
    survivor            lets one of two nodes keep its resources until the other is fenced
    peer_reports        reports the fencing of that peer to cib, where changes wait for it
    commitments         records stop commitments
    remote_nodes        sessions, and when a remote node is down; `remote_history` records its operations
    new_remote_nodes    marks a remote node that was never connected, so that it is not fenced
    alert_distribution  sends the alerts section to the members
    alert_reviews       decides when the shipped alert agents are called
    stalls              what the DC waits for without progress; `progress` ends such a wait

Resources
    triggers            whether a scheduler run is due; `scheduler` requests it and starts the transition
    transition          the state of the transition in tengine; `aborts` ends one without waiting for slow actions
    graph_actions       decides what to do with each action of the graph; `start_guard` refuses unsafe starts
    safety_rules        asserts single instance and the right to fence, before an action is sent
    dispatcher          matches actions with their results; `pending_actions` is its table
    running_operations  shows slow operations in the status
    courier             delivers actions to the nodes; `routes` checks the way to a remote node
    results             processes the members' reports
    failed_stops        decides whether a failed stop gets its node fenced; `first_starts` records what has ever run
    migrations          live migrations
    cleanups            deletions of history outside a transition
    unit_plans          sends the members the guards of their systemd units; `last_runs` records where each has run
    monitor_audit       starts a monitor again that the status has and lrmd lacks

Operators
    operator_requests   cleanup, simulated failures and the removal of nodes
    restart_requests    withdraws an operator's restart that the scheduler cannot carry out
    restarts, waits     resources that keep restarting, and what the DC is waiting for
    startup             which nodes have reported to a DC that has just started
    total_outage        logs that the whole cluster went down
"""
