# SPDX-License-Identifier: GPL-2.0-or-later
"""Limits on resources, and functions that look at where a resource runs."""

from __future__ import annotations

from enum import IntEnum

from ha.pe.model.cluster import Node
from ha.pe.model.cluster import Resource as Resource

MAX_INSTANCES = 1024
"""Of one clone; a definition that asks for more gets that many."""
MAX_REPLICAS = 128
"""Of one bundle. Each can be a node of its own, and every pair of them is weighed: so many take seconds."""


class Select(IntEnum):
    """Flags of one colocation computation."""

    DEFAULT = 0
    NONNEGATIVE = 1
    ACTIVE = 2
    THIS_WITH = 4


def active_nodes(resource: Resource) -> tuple[Node | None, int, int]:
    """(the node it is taken to run on, how many nodes it runs on, how many of them are up and safe)."""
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
