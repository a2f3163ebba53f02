# SPDX-License-Identifier: GPL-2.0-or-later
"""The checks before an operator fences a node or confirms that it is off. All functions raise ClientError."""

from __future__ import annotations

from typing import Literal

from msgspec import Struct

from ha.cib.language.node_names import is_same_node, node_key
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.fencing import requests
from ha.client.process.clock import wait_while
from ha.client.proposals import read_cluster
from ha.client.source.cluster_layer import current_view
from ha.client.source.names import unknown_name
from ha.client.source.workers import require_running_cluster
from ha.root import Root
from ha.stonith.msg import FenceEvent

NOTICE_S, POLL_S = 2, 0.05
"""The longest wait for the DC to take note of a fencing. A DC without quorum may never record it."""


class Target(Struct, frozen=True):
    """A node that may be fenced."""

    node: str
    levels: list[list[str]]
    """The devices that can fence it, level by level."""
    resources: tuple[str, ...]
    """The resources that are active there."""
    action: Literal["reboot", "off"]
    """The cluster's configured stonith-action."""


def target(root: Root, name: str, *, must_be_lost: bool = False) -> Target:
    """Return what fencing this node involves. With `must_be_lost`, refuse (107) a member of this partition."""
    require_running_cluster("fencing")
    cluster, name = read_cluster(root), node_key(name)
    levels = {each.node: each.levels for each in requests.status(root).nodes}
    node = cluster.node(name)
    if node is None and name not in levels:
        raise unknown_name("node", name, [*levels, *(each.name for each in cluster.nodes)])
    remedy = f"To fence it, run: ha fencing fence {name}"
    if must_be_lost and (view := current_view(root)) is not None and name in view.names():
        raise ClientError(Exit.UNSAFE, f"{name} is a member, so it is not off. ", remedy)
    if must_be_lost and node is not None and node.is_remote_kind and node.online and not node.unclean:
        raise ClientError(Exit.UNSAFE, f"{name} is connected, so it is not off. ", remedy)
    resources = tuple(each.xml_id for each in node.running if each.is_primitive) if node is not None else ()
    return Target(name, levels.get(name, []), resources, cluster.fence_action)


def await_notice(root: Root, name: str) -> None:
    """Wait until the DC has recorded that a node is down. Until then it is idle, although the recovery is due."""

    def is_unnoticed() -> bool:
        node = read_cluster(root).node(name)
        return node is not None and (node.online or node.unclean)

    wait_while(is_unnoticed, NOTICE_S, POLL_S)


def history(root: Root, name: str = "") -> list[FenceEvent]:
    """Return the fencing history of a node, or of all. A name without history must be that of a node."""
    events = requests.history(root, name)
    if name and not events:
        known = [each.node for each in requests.status(root).nodes]
        if not any(is_same_node(each, name) for each in known):
            raise unknown_name("node", name, known)
    return events
