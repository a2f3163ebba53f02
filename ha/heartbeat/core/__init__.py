# SPDX-License-Identifier: GPL-2.0-or-later
"""heartbeat's decisions: which nodes are alive, and reliable, ordered delivery of messages between them.

    building         `build`, which makes the Machine from its settings
    heartbeat        the Machine: builds the parts below and dispatches events
    context          the shared state and the outbox
    run_records      the generation, the UUID and how the last run ended
    own_node         this node's state and status packets
    reload           applying a changed ha.cf

Nodes and failure detection:

    nodes, peers     the record of one other node, and the table of all
    node_list        adding and deleting nodes at run time
    liveness         the state changes of the other nodes
    detector         when silence means death, and when this node was itself stalled
    probes           asking a late node for its status
    arrivals         the packet intervals of a link
    suspicion        the adaptive mode: declaring a node dead before deadtime
    power_off        declaring a node dead before deadtime because its fence device reports it as off
    pings            ping nodes
    failure_reports  who declared which node dead and why; `inquiries` collects that from all nodes

The path of a message:

    workers          takes a local worker's message and chooses the recipient nodes
    sender           queues it in each node's association
    association      the session with one peer; `outgoing` and `incoming` are its halves
    path_size        shorter packets on a path that drops long ones
    pacing           the budget for bulk packets that all associations share
    transmitter      signs or encrypts a packet and chooses the addresses
    reception        authenticates a received packet and dispatches it by type
    receiver         feeds it to the association and routes the completed frames
    modules          delivers to a local worker, or holds the message until it connects

Notifications and compatibility with Heartbeat 3.0.6:

    notifier         state changes for local workers and API clients
    api              the client protocol
    announcements    resource messages of haresources clusters
    legacy           retransmission and client messages for Heartbeat 3.0.6 peers
    sequence         the sequence numbers of broadcast packets
    throttle         rate limits for the log

Terms. A *generation* is a number that grows with each start of a node's heartbeat. An *association* is the reliable
connection to one peer. A *module* is a worker or a named API client. A *medium* is a network path from ha.cf.
"""
