# SPDX-License-Identifier: GPL-2.0-or-later
"""connectd: the worker that connects to the stock pacemaker-remoted on remote nodes, guests and bundles.

    DC ──► crmd ──► lrmd ──► connectd     start, monitor, stop and migration of the connection resource
           crmd ───────────► connectd ══ TLS ══► pacemaker-remoted     operations of resources on the remote node
    cib, attrd, stonithd, crmd ◄── connectd ◄══ Pacemaker's tools on the remote host

The node that runs a remote node's connection resource (ocf:pacemaker:remote) is its *connection host*. lrmd starts
connectd there when it is first needed, and connectd exits when it is unused.
docs/internals/remote-nodes.md has the rules.
"""
