# SPDX-License-Identifier: GPL-2.0-or-later
"""The cluster layer on corosync, which replaces the code of the workers heartbeat and ccm.

Both workers keep their names and sockets, so the modules above them do not change. Each has a connection and a process
group of its own.

    core/transport    the worker heartbeat: messages between nodes, and the state of nodes, links and peer daemons
    core/membership   the worker ccm: views, quorum and multicast
    model/api         what the cores ask of corosync; `io` serves it with ctypes, and ha.sim.rings in the simulator

docs/internals/corosync.md has the rules.
"""
