# SPDX-License-Identifier: GPL-2.0-or-later
"""Heartbeat: a high-availability cluster manager for Linux. This is the map of the code.

    systemd / init
       └─ rmd ─────────── starts, restarts and stops every worker; embeds `supervisor`
           ├─ apphbd ──── detects hung workers and feeds /dev/watchdog; it and rmd watch each other
           ├─ logd ────── writes the workers' logs, and serves them to other nodes
           ├─ heartbeat ─ sends authenticated, ordered messages between nodes, and detects dead nodes
           ├─ ccm ─────── agrees on membership views and quorum, and multicasts to the members
           ├─ cib ─────── replicates the configuration and status, and publishes them in shared memory
           ├─ stonithd ── fences nodes                                       (package ha.stonith)
           ├─ lrmd ────── runs resource agents                               (packages ha.lrm, ha.runner)
           ├─ attrd ───── keeps transient node attributes, fail counts and the state of required links
           ├─ crmd ────── elects the DC, and carries out the DC's actions    (package ha.crm)
           ├─ pengine ─── on the DC: computes a transition graph from the CIB (package ha.pe)
           ├─ tengine ─── on the DC: releases the graph's actions in order   (package ha.te)
           ├─ connectd ── connects to remote nodes; started on demand        (package ha.remote)
           ├─ gatewayd ── serves Pacemaker's local sockets; started on demand (package ha.gateway)
           ├─ toolsd ──── forks commands from a preloaded image, and the slow checks of readiness
           └─ mgmtd ───── serves the HTTP API and the web console; off by default

With `cluster_layer corosync`, the workers heartbeat and ccm run the code of ha.corosync.
With `crm off` and a haresources file, the worker `haresources` replaces those from ccm to toolsd.

`ha.ipc.links` lists which worker connects to which on a node. Messages between nodes go through heartbeat, to the
worker of the same name.

    crmd ──► lrmd stonithd attrd cib ccm rmd heartbeat        pengine, tengine ──► crmd
    cib attrd stonithd ──► ccm heartbeat       attrd stonithd ──► cib       ccm ──► heartbeat
    every worker ──► logd, apphbd (datagrams)      lrmd ──► rmd stonithd      heartbeat ──► logd
    connectd ──► crmd lrmd cib attrd stonithd      haresources ──► rmd heartbeat      gatewayd ──► cib stonithd

The other packages, and the modules log_events, node_config and root:

    admin       administers the nodes' machines as root: set-up, roll, keys, backup and adoption
    cli         the commands: `ha`, and Pacemaker's and Heartbeat's tools
    client      the Python API that commands and mgmtd call
    config      the YAML form, validation and conversion
    drill       the job that examines a node for `ha resource drill`
    ipc         the unix sockets between a node's processes
    lib         the small libraries, such as those for files, /proc, ssh, ciphers and masking
    log_events  the manual's name for ha.lib.log_events
    mariadb     the command `ha-mariadb status`
    node_config a node's members and timings, on either cluster layer
    playground  real nodes on one machine
    postgresql  the agent and the command of the PostgreSQL recipe
    proxy       translates the requests of Pacemaker's libraries, for connectd and gatewayd
    root        the paths of a node's files and sockets
    sim         whole clusters under virtual time
    shell       the event loop that runs a worker's core in a process

Most workers' packages have these five parts, each a file or a folder:

    model   typed values and their formats                             pure
    msg     its messages, which any other worker may import            pure
    core    its decisions: a Machine (ha.lib.machine), from `build`    pure
    io      adapters for sockets, files and devices; no decisions
    daemon  the process: `main(root) -> int` gives the core and the adapters to ha.shell

crm and te need no `io`. corosync has no `msg`, because it uses the messages of heartbeat and ccm. rmd and apphbd
run their own event loops instead of ha.shell. toolsd has no `msg` and two adapters. mgmtd has only `daemon`.
gatewayd has no `msg`, because no worker connects to it.

A rule that a command shares with a worker is in the worker's `model`. admin, cli, client, config and mgmtd import no
`core` or `daemon`, except the scheduler's core. A package's `__init__.py` is its map, and loads nothing heavy.

Imports form no cycle, and point down in the order below, which pyproject.toml enforces. Apart from imports of a `msg`,
there are four exceptions: rmd asks ha.corosync for corosync.conf and the node's name, connectd uses lrmd's model,
ha.cli.server imports toolsd's daemon, and ha.postgresql.status is a command above cli.

    toolsd | mariadb > cli > mgmtd > playground > admin | sim > client > drill > config > crm
        > pe | te | lrm | stonith | attrd | remote | gateway | haresources > proxy > cib > corosync, node_config > ccm
        > heartbeat | logd > shell > rmd > apphbd > runner > ipc > postgresql > lib, root
"""

__version__ = "0.6.0"
