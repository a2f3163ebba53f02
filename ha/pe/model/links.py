# SPDX-License-Identifier: GPL-2.0-or-later
"""What the nodes have reported about the links that resources require (`ha.cib.language.required_links`)."""

from __future__ import annotations

from functools import lru_cache

from ha.cib.language.required_links import CARRIERS, Link, State, read_links
from ha.pe.model.cluster import Cluster, Node

_read_links = lru_cache(maxsize=64)(read_links)


def links_of(node: Node) -> dict[str, Link]:
    """Return the links by target, which the caller must not change. A node that is not online has none."""
    return _read_links(node.attributes.get(CARRIERS, "") if node.online else "")


def has_unsteady_link(cluster: Cluster) -> bool:
    """Return True if any node reports a link that is not UP. Otherwise requires-link changes no placement."""
    return any(link.state is not State.UP for node in cluster.nodes for link in links_of(node).values())
