# SPDX-License-Identifier: GPL-2.0-or-later
"""Limits on resources, and functions that look at where a resource runs."""

from __future__ import annotations

from collections.abc import Iterator
from enum import IntEnum

from ha.pe.model.cluster import Node, Resource

MAX_INSTANCES = 1024
"""The most instances that one clone gets, even if its definition asks for more."""
MAX_REPLICAS = 128
"""The most replicas that one bundle gets. The work grows with their square, and takes seconds at this limit."""


class Select(IntEnum):
    """Flags that control how `Resource.add_colocated_node_scores` adds up scores."""

    DEFAULT = 0
    NONNEGATIVE = 1
    ACTIVE = 2
    THIS_WITH = 4


def active_nodes(resource: Resource) -> tuple[Node | None, int, int]:
    """Return the resource's current node, the number of nodes where it is active, and how many of those are clean.

    A node is clean if it is online and need not be fenced.
    """
    chosen: Node | None = None
    clean = 0
    for node in resource.active:
        happy = node.online and not node.unclean
        clean += happy
        if resource.migration_source is not None:
            if node is resource.migration_source:
                chosen = node
        elif not resource.needs_fencing and happy and (chosen is None or not chosen.online or chosen.unclean):
            chosen = node
        if chosen is None:
            chosen = node
    return chosen, len(resource.active), clean


def with_descendants(resource: Resource) -> Iterator[Resource]:
    yield resource
    for child in resource.children:
        yield from with_descendants(child)
