# SPDX-License-Identifier: GPL-2.0-or-later
"""The nodes that can be fenced now, and could not be after a change. No I/O."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection

from ha.client.fence_state.prediction import Fencer
from ha.client.outages.model import Harm
from ha.config.name_lists import listed
from ha.pe.model.cluster import Cluster, Node
from ha.pe.view import disabled, is_there, present_members


def lost_fencing(
    present: Cluster, wanted: Cluster, old: Fencer, new: Fencer, *, absent: Collection[str], is_pair: bool
) -> list[Harm]:
    """Return a harm for each reason why nodes could no longer be fenced. Disabling fencing is asked for."""
    if not (present.fencing_enabled and wanted.fencing_enabled):
        return []
    members = [node.name for node in present_members(present)]
    remaining = [name for name in members if name not in absent]
    by_obstacle: dict[str, list[str]] = defaultdict(list)
    for node in present.nodes:
        if node.name in absent or not _needs_device(node, wanted):
            continue
        if absent and set(remaining) <= {node.name}:
            continue  # no member is left that could take over from it
        quorate = node.is_remote_kind or not is_pair
        obstacle = new.obstacle(node.name, remaining, quorate=quorate)
        if obstacle and not old.obstacle(node.name, members, quorate=quorate):
            by_obstacle[obstacle].append(node.name)
    remedy = "first add another fence device; see ha fencing add --help"
    return [
        Harm(
            "node-unfenceable",
            tuple(names),
            f"{listed(names)} could no longer be fenced ({obstacle}), so no service would be recovered after a loss",
            remedy,
        )
        for obstacle, names in by_obstacle.items()
    ]


def _needs_device(node: Node, wanted: Cluster) -> bool:
    """Return False for a guest, for a node that is known to be off, and for one that the change takes away."""
    later = wanted.node(node.name)
    if later is None or node.is_guest or not (is_there(node) or node.unclean):
        return False
    return later.remote is None or not (later.remote.removed or disabled(later.remote))
