# SPDX-License-Identifier: GPL-2.0-or-later
"""Why nodes that speak are not heard here: the CIB of a node that is alone cannot tell."""

from __future__ import annotations

from collections.abc import Iterator

from ha.client.source.cib import chosen_file
from ha.ipc.client import NotConnected
from ha.ipc.plain import connect, plain

TYPE_CHECKING = False
if TYPE_CHECKING:
    from ha.heartbeat.msg import GetStrangers, Strangers
    from ha.root import Root
else:
    GetStrangers, Strangers = plain("heartbeat", "GetStrangers", "Strangers")

ANSWER_TIMEOUT_MS = 2_000


def stranger_findings(root: Root) -> Iterator[tuple[str, str]]:
    """What is wrong, and the remedy. Nothing where no heartbeat answers, or a file is looked at instead."""
    if chosen_file() is not None:
        return
    try:
        with connect(root, "heartbeat", "ha", ANSWER_TIMEOUT_MS) as heartbeat:
            answer = heartbeat.ask(GetStrangers(), ANSWER_TIMEOUT_MS)
    except NotConnected:
        return
    if not isinstance(answer, Strangers):
        return
    if answer.deleted:
        yield (
            "this node was deleted from the cluster",
            "ha node add, given on one of its nodes, takes it back; else: systemctl disable --now heartbeat",
        )
    if answer.unopened:
        yield (
            f"packets come from {', '.join(answer.unopened)} that no key of this node opens",
            f"if that is a missing node: the same {root.authkeys} on both; it is in force within two seconds",
        )
