# SPDX-License-Identifier: GPL-2.0-or-later
"""The core of stonithd: chooses the fence device and the node that calls it, and decides when a target is fenced.

The node that receives a request is its coordinator. The node that calls a fence device for it is the executor.

    crmd, client ──FenceNode──► coordinator ──RunDevice──► executor node ──► fence agent
         ▲                          │                           │
         └─────────Fenced───────────┴─────────DeviceRan─────────┘

    manager           the Machine: dispatches events
    cluster           the membership, the newest view and the wall clock
    registry          reads the configured devices and their agents' metadata
    request           one fencing request and its progress
    coordinator       accepts, merges, delays and answers the requests that this node receives
    remote_targets    the session of a remote node, which takes the place of an incarnation
    attempts          follows a plan (`ha.stonith.model.plan`): asks one executor after another for each step
    verdicts          whether a level whose agents have succeeded has fenced its target
    survivors         checks that the target of a power fencing is not still running
    confirmations     recent answers, for requests that are repeated
    rate_limit        disarmed fencing, and the limit on fencing many nodes at once
    device_calls      runs the steps that a coordinator has assigned to this node
    host_checks       asks a device whether it has the target, before it is used
    executor          the queue of agent calls for each device
    permits           fresh proof that this node may still fence for the DC
    watchdogs         which nodes have reported an active watchdog
    withdrawal        when the peers have stored that they must no longer rely on this node's watchdog
    absences          since when a node has certainly been outside the membership
    lease_option      decides whether this node is to hold its watchdog's lease
    self_fencing      waits until the target's watchdog must have reset it
    sbd_monitor       checks whether an sbd daemon runs on this node
    sbd_slot_reader   finds out which slot that daemon reads
    sbd_reports       which nodes run sbd, and on which slot; without the right one, fence_sbd does not count
    sbd_lease         lets this node's sbd feed the watchdog without its disk, on fresh proof of quorum
    sbd_expiry        waits until the lease of the target's sbd has expired
    history           the fencing history
    device_tests      scheduled read-only tests of every fence device
    device_test_run   the agent calls of one such test
    power_questions   asks the devices of a silent node whether it is off
    absent_peer       fences the peer of a node that has started alone, if its devices report it as off
    readiness         the findings of `ha fencing status`
    device_resources  start, stop, monitor and validation of fence devices, for lrmd
    started_devices   the nodes on which each device is started
    device_queries    the questions of stonith_admin that need an agent
    client_requests   the requests of command-line tools

Rules

* A target is fenced only if an agent succeeded, an operator confirmed it, or its watchdog must have reset it.
* After an operator's confirmation, no pending fencing of that target calls another agent, on any node.
* A power fencing has failed if the same incarnation of its target answers afterwards.
* A fencing through sbd's disk counts only once the lease of the target's sbd has expired.
* A target executes its own fencing only if it is the only member.
* A device is used only for a target that its configuration names, or that it has itself reported.
* A device is not used for a target whose outlet its map also gives to another node.
* A request that is repeated after a restart gets the earlier result. No device is called twice (worker recovery).
* A delayed or refused request never counts as done, so the node's resources start nowhere else (single instance).
* The coordinator and every executor reject requests from older membership views (single DC).
* An executor calls an agent for the DC only with fresh proof of its view. An operator's request needs none.
"""
