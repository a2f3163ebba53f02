# SPDX-License-Identifier: GPL-2.0-or-later
"""The nodes that sbd resets after a stop or a loss, because they lack its disks and their lease ends."""

from __future__ import annotations

from collections.abc import Collection, Sequence

from ha.cib.language.node_names import node_key
from ha.client.forecast.quorum import Survivors
from ha.client.forecast.settings import Settings
from ha.stonith.model.sbd_lease import reset_without
from ha.stonith.msg import FencingStatus


def nodes_on_lease(fencing: FencingStatus | None) -> list[str]:
    """Return the members whose sbd has lost its disks, and which only their lease keeps from a reset."""
    if fencing is None:
        return []
    lacking = {each.node for each in fencing.findings if each.sbd == "running"}
    return sorted(node for node in lacking if fencing.sbd_lease_obstacles.get(node) == "")


def reset_by_absence(settings: Settings, members: Sequence[str], absent: Collection[str]) -> list[str]:
    """Return the members that sbd resets once the nodes `absent` are gone. These may be among them."""
    names = {node_key(name): name for name in members}
    lacking = [node for node in nodes_on_lease(settings.fencing) if node in names]
    if settings.corosync is None or not lacking:
        return []
    gone = [key for key in map(node_key, absent) if key in names]
    remaining = [key for key in names if key not in gone]
    has_quorum = bool(remaining) and Survivors(settings, remaining, gone).have_quorum(is_fenced=True)
    two_node = settings.corosync.two_node and settings.is_pair
    reset = reset_without(lacking, remaining, has_two_node_rule=two_node, has_quorum=has_quorum)
    return [names[key] for key in reset]
