# SPDX-License-Identifier: GPL-2.0-or-later
"""Answers pacemaker-remoted when it has got SIGTERM, and asks the cluster to stop the node's resources first."""

from __future__ import annotations

from ha.attrd.msg import UpdateAttribute, Updated
from ha.cib.language.values import is_true
from ha.lib.machine import Outbox
from ha.proxy.core.calls import Refused
from ha.proxy.core.reading import read_cib
from ha.proxy.core.tasks import ATTRD, Ask, Task
from ha.remote.core.proxy.sessions import HostSession


def serve(outbox: Outbox, daemon: HostSession, unix_s: int) -> Task:
    """Set the node's `shutdown` attribute, unless the node is in maintenance. Raises Refused.

    The DC records maintenance in the node_state, also for an unmanaged connection and for maintenance-mode. After
    shutdown_nack the daemon exits at once and leaves its resources running.
    """
    node = daemon.node
    states = yield from read_cib(xpath="/cib/status/node_state", no_children=True)
    if any(state.get("id") == node and is_true(state.get("node_in_maintenance")) for state in states):
        outbox.log("notice", f"pacemaker-remoted on {node} is exiting; its resources keep running, as it is unmanaged")
        daemon.send("shutdown_nack")
        return
    outbox.log("notice", f"remote node {node} requests to shut down")
    daemon.send("shutdown_ack")
    answer: Updated = yield Ask(ATTRD, UpdateAttribute(request_id="", name="shutdown", value=str(unix_s), node=node))
    if answer.rc:
        raise Refused(answer.reason)
