# SPDX-License-Identifier: GPL-2.0-or-later
"""Reports why a node was declared dead, and forces quorum without lost nodes. All functions raise ClientError."""

from __future__ import annotations

import time
from collections.abc import Iterable

from msgspec import Struct

from ha.ccm.msg import GoingOn, GoOnWithout
from ha.cib.language.node_names import node_key
from ha.client import nodes
from ha.client.errors import ClientError, caused_by
from ha.client.exit_codes import Exit
from ha.client.fencing.requests import confirm
from ha.client.source.cluster_layer import current_view
from ha.client.source.names import unknown_name
from ha.client.source.workers import ask
from ha.heartbeat.msg import Accusations, GetAccusations
from ha.root import Root

AGREE_TIMEOUT_S = 10
"""How long the remaining nodes have to agree."""
POLL_S = 0.1


class Remaining(Struct, frozen=True):
    """The nodes that now have quorum, and the lost nodes that were deleted from the cluster."""

    members: tuple[str, ...]
    deleted: tuple[str, ...]


def failure_reports(root: Root, node: str) -> Accusations:
    """Return the evidence on which the members declared `node` dead, since their heartbeat started."""
    answer = ask(root, "heartbeat", Accusations, lambda _: GetAccusations(node=node_key(node)))
    if node_key(node) not in answer.known:
        raise unknown_name("node", node, sorted(answer.known))
    return answer


def check_going_on(root: Root, names: Iterable[str]) -> tuple[str, ...]:
    """Check that `go_on_without` would be accepted, and return the normalised names of the lost nodes."""
    lost = tuple(dict.fromkeys(map(node_key, names)))
    _ask_ccm(root, GoOnWithout(nodes=lost, dry_run=True))
    return lost


def go_on_without(root: Root, names: Iterable[str]) -> Remaining:
    """Force quorum for the remaining nodes. `names` must list all lost nodes; the caller confirms that they are off."""
    lost = check_going_on(root, names)
    for name in lost:
        confirm(root, name)
    deadline = time.monotonic() + AGREE_TIMEOUT_S
    while not _ask_ccm(root, GoOnWithout(nodes=lost)).done:
        if time.monotonic() >= deadline:
            text = "not all remaining nodes have agreed yet; a node that cannot write its CIB does not. "
            raise ClientError(Exit.ERROR, text, "Try again")
        time.sleep(POLL_S)
    view = current_view(root)
    deleted = tuple(name for name in lost if view is not None and name not in view.votes)
    for name in deleted:
        try:
            nodes.delete(root, name, retried=(Exit.ERROR,))  # the DC refuses until it knows that the node is down
        except ClientError as error:
            if error.code != Exit.NO_SUCH_OBJECT:
                text = f"the cluster has quorum, but {name} is still in the CIB ({error})"
                raise caused_by([error], text, f"run: ha node delete {name}") from error
    return Remaining(tuple(view.names()) if view else (root.node_name(),), deleted)


def _ask_ccm(root: Root, request: GoOnWithout) -> GoingOn:
    answer = ask(root, "ccm", GoingOn, lambda _: request)
    if answer.refused:
        raise ClientError(Exit.ERROR, answer.refused).quoting([answer.remedy])
    return answer
