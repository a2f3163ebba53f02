# SPDX-License-Identifier: GPL-2.0-or-later
"""Asks heartbeat whether this node was deleted or rejects its peers' packets. The CIB shows neither."""

from __future__ import annotations

from collections.abc import Iterator

from ha.client.problems import Problem, warning
from ha.client.source.cib import chosen_file
from ha.heartbeat.msg import GetStrangers, Strangers
from ha.ipc.client import Connection, NotConnected
from ha.root import Root

ANSWER_TIMEOUT_MS = 2_000


def unknown_node_findings(root: Root) -> Iterator[Problem]:
    """Yield a warning if this node was deleted from the cluster, or if its peers fail authentication."""
    if chosen_file() is not None:
        return
    try:
        with Connection.open(root, "heartbeat", program="ha", timeout_ms=ANSWER_TIMEOUT_MS) as heartbeat:
            answer = heartbeat.ask(GetStrangers(), ANSWER_TIMEOUT_MS)
    except NotConnected:
        return
    if not isinstance(answer, Strangers):
        return
    if answer.deleted:
        remedy = "to take it back, run `ha node add` on a member; otherwise: systemctl disable --now heartbeat"
        yield warning("node-deleted", [root.node_name()], "this node was deleted from the cluster", remedy)
    if answer.unopened:
        text = f"packets from {', '.join(answer.unopened)} fail authentication"
        remedy = f"check that {root.authkeys} is the same on all nodes; a change takes effect within two seconds"
        yield warning("authentication-fails", [root.node_name()], text, remedy)
