# SPDX-License-Identifier: GPL-2.0-or-later
"""Starts this node or all, and waits until they are online. All functions raise ClientError."""

from __future__ import annotations

import time
from collections.abc import Iterable

from ha.admin.kit import cib_text
from ha.admin.kit.peers import on_all
from ha.admin.kit.progress import wait_while
from ha.admin.lifecycle import Machines, configured_nodes
from ha.cib.language.node_names import node_key
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.source.cib import read_cib
from ha.client.source.cluster_layer import current_view
from ha.client.source.idle import Stalled, await_idle
from ha.ipc.client import NotConnected
from ha.pe.view import is_there
from ha.rmd.io.mode import haresources_mode
from ha.root import Root

PROOF_WAIT_S = 5
"""How long a node that ran last is given to gain quorum, as it does without fencing or if its peer is off."""


def start(
    root: Root, machines: Machines, *, everywhere: bool = False, wait: bool = True, timeout_s: float = 300
) -> tuple[list[str], bool]:
    """Start this node, or all nodes at the same time, so that none is fenced for being late.

    Returns the nodes, and whether the cluster has quorum (False without `wait`).
    """
    names = configured_nodes(root) if everywhere else [root.node_name()]
    on_all(machines.start, names)
    if not wait:
        return names, False
    if everywhere:  # the cluster's list has the nodes that were added after ha.cf was written
        await_online(root, (), timeout_s)
        listed = configured_nodes(root)
        on_all(machines.start, set(listed) - set(names))
        names = listed
    return names, await_online(root, names, timeout_s)


def await_online(root: Root, names: Iterable[str], timeout_s: float) -> bool:
    """Wait until the nodes are online and the cluster is idle, and return whether it has quorum.

    Without quorum nothing can be started, so this returns as soon as the nodes are members. Without `names` it
    waits only for a membership.
    """
    deadline, wanted, has_quorum = time.monotonic() + timeout_s, set(names), False

    def obstacle() -> str:
        nonlocal has_quorum
        try:
            if wanted == {root.node_name()}:
                wait_while(lambda: (view := current_view(root)) and view.needs_proof, PROOF_WAIT_S)
            view = current_view(root)
            missing = wanted if view is None else (wanted & view.votes.keys()) - set(view.names())
            if view is not None and not missing:
                has_quorum = view.quorate
                if not wanted or not view.quorate or haresources_mode(root):
                    return ""
                cluster = cib_text.view(read_cib(root, "ha"))
                online = {node_key(each.name) for each in cluster.nodes if is_there(each)}
                missing = (wanted & view.votes.keys()) - online
                if not missing and await_idle(root, deadline, unless_stalled=True):
                    return ""
        except Stalled:
            raise
        except (ClientError, NotConnected) as error:  # the workers are still starting
            return str(error)
        return f"{', '.join(sorted(missing))} did not join" if missing else "the cluster is still busy"

    if state := wait_while(obstacle, timeout_s):
        raise ClientError(Exit.TIMEOUT, f"after {timeout_s:g} s: {state}", "see ha status and ha log show")
    return has_quorum


def await_quorum(root: Root, names: Iterable[str], timeout_s: float) -> None:
    """Wait as `await_online` does, and fail without quorum."""
    if not await_online(root, names, timeout_s):
        raise ClientError(Exit.QUORUM, "the cluster has no quorum", "see ha status")
