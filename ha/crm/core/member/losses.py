# SPDX-License-Identifier: GPL-2.0-or-later
"""When each node dropped out of the view.

Every crmd records this, so that a new DC does not restart the takeover grace. When partitions merge, an absent node may
have been with the other partition until just now. All losses then count from the time of the merge.
"""

from __future__ import annotations

from msgspec.structs import replace

from ha.ccm.msg import View
from ha.crm.model.recovery.verdict import Loss
from ha.lib.machine import Instant


class Losses:
    """The loss of each node that is not a member."""

    def __init__(self) -> None:
        self.by_node: dict[str, Loss] = {}
        self._previous_members: set[str] = set()
        self._early_ms: dict[str, int] = {}

    def on_view(self, view: View, now: Instant) -> None:
        members = set(view.names())
        if not members <= self._previous_members:
            self.by_node = {
                node: replace(loss, since=now, was_clean=False, grace_ms=0) for node, loss in self.by_node.items()
            }
        self._previous_members = members
        for node in (*view.lost, *view.left):
            loss = self.by_node.get(node, Loss(now, was_clean=False))
            self.by_node[node] = replace(loss, was_clean=loss.was_clean or node in view.left)
        for node in members:
            self.by_node.pop(node, None)
        self._early_ms = view.early_ms
        for node in view.early_ms.keys() & self.by_node.keys():
            self.by_node[node] = replace(self.by_node[node], early_ms=view.early_ms[node])

    def infer_from_status(self, node: str, now: Instant) -> Loss:
        """Return the loss of a node that the CIB lists as a member. If no view reported it, it counts from now."""
        inferred = Loss(now, was_clean=False, is_inferred=True, early_ms=self._early_ms.get(node, 0))
        return self.by_node.setdefault(node, inferred)

    def set_awaits_fencing(self, node: str, awaits_fencing: bool) -> None:
        self.by_node[node] = replace(self.by_node[node], awaits_fencing=awaits_fencing)

    def fix_grace(self, node: str, grace_ms: int) -> None:
        """Store the automatic takeover grace, so that later changes of the configuration do not alter it."""
        self.by_node[node] = replace(self.by_node[node], grace_ms=grace_ms)
