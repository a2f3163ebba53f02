# SPDX-License-Identifier: GPL-2.0-or-later
"""What the nodes have reported about the links that resources require (`ha.cib.language.required_links`)."""

from __future__ import annotations

from functools import lru_cache

from ha.cib.language.element import Element
from ha.cib.language.required_links import (
    CARRIERS,
    LINK_FAILURE,
    REQUIRES_LINK,
    Link,
    LinkFailure,
    State,
    read_link_failure,
    read_links,
)
from ha.pe.model.cluster import Cluster, Node
from ha.pe.model.parts import primitives

_read_links = lru_cache(maxsize=64)(read_links)


def links_of(node: Node) -> dict[str, Link]:
    """Return the links by target, which the caller must not change. A node that is not online has none."""
    return _read_links(node.attributes.get(CARRIERS, "") if node.online else "")


def link_failure(node: Node, history_id: str, entry: Element) -> LinkFailure | None:
    """Return the node's record of a failure in a resource's history, or None unless a missing link explains it."""
    failure = read_link_failure(node.attributes.get(LINK_FAILURE + history_id))
    return failure if failure is not None and failure.key == entry.get("transition-key") else None


def has_unsteady_link(cluster: Cluster) -> bool:
    """Return False if the links that the nodes report cannot change a placement.

    That is so if all are UP, or if the others are MISSING, which does not count for the default of an address.
    """
    states = {link.state for node in cluster.nodes for link in links_of(node).values()} - {State.UP}
    if states == {State.MISSING}:
        return any(REQUIRES_LINK in part.meta for part in primitives(cluster.resources))
    return bool(states)
