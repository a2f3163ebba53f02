# SPDX-License-Identifier: GPL-2.0-or-later
"""Failure detection and messaging between nodes.

The worker `heartbeat` reports to ccm which nodes are alive, and carries all workers' messages between the nodes:
authenticated, once each and in order. It uses the wire format and the client protocol of Heartbeat 3.

    model    ha.cf, authkeys, media, packets
    core     the Machine; its parts are listed in `ha.heartbeat.core`
    io       UDP, the register socket, real-time priority, configuration files
    daemon   the process

Other packages use `ha.heartbeat.io.load(root)` for the node's validated ha.cf, `ha.heartbeat.msg` for the worker's
messages, and `ha.heartbeat.io.api_client` for the client protocol.
"""
