# SPDX-License-Identifier: GPL-2.0-or-later
"""Asks heartbeat whether this node was deleted or rejects its peers' packets. The CIB shows neither."""

from __future__ import annotations

from collections.abc import Iterator

from ha.client.problems import Problem, warning
from ha.client.source.cib import chosen_file
from ha.client.source.optional import try_ask
from ha.heartbeat.msg import GetStrangers, Strangers
from ha.root import Root


def unknown_node_findings(root: Root) -> Iterator[Problem]:
    """Yield a warning if this node was deleted from the cluster, or if its peers fail authentication."""
    answer = try_ask(root, "heartbeat", GetStrangers(), Strangers) if chosen_file() is None else None
    if answer is None:
        return
    node = root.node_name()
    if answer.deleted:
        remedy = f"to take it back, run `ha node add {node}` on a member; otherwise: systemctl disable --now heartbeat"
        yield warning("node-deleted", [node], "this node was deleted from the cluster", remedy)
    if answer.unopened:
        text = f"packets from {', '.join(answer.unopened)} fail authentication"
        remedy = f"check that {root.authkeys} is the same on all nodes; a change takes effect within two seconds"
        yield warning("authentication-fails", [node], text, remedy)
