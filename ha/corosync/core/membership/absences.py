# SPDX-License-Identifier: GPL-2.0-or-later
"""How long a round waits for a node whose corosync is in the ring, but whose ccm is missing or silent."""

from __future__ import annotations

from collections.abc import Set

from ha.corosync.core.membership.context import Context
from ha.corosync.core.membership.ring import Ring
from ha.corosync.model.settings import Settings
from ha.lib.machine import Instant

TIMER = "absences"
MIN_RETURN_MS = 2_800
"""rmd replaces a hung worker after one second, and its successor must start and connect."""


def return_limit_ms(settings: Settings) -> int:
    return max(settings.deadtime_ms, MIN_RETURN_MS)


class Absences:
    def __init__(self, context: Context, ring: Ring) -> None:
        self._context, self._ring = context, ring
        self._owing_since: dict[int, Instant] = {}
        self._overdue: set[int] = set()

    def expected(self) -> set[int]:
        """Return the nodes that take part in rounds: those in the group, and members that are still in the ring."""
        state, ring = self._context.state, self._ring
        members = () if state.view is None else state.view.members
        names = {m.node for m in members if m.node not in state.ended or state.ended[m.node].life != m.life}
        staying = {node.node_id for node in ring.settings.nodes if node.name in names} & set(ring.node_ids())
        return staying | {process.node_id for process in ring.group}

    def awaited(self) -> tuple[int, ...]:
        return tuple(sorted(self.expected() - self._overdue))

    def on_answer(self, node_id: int) -> None:
        self._owing_since.pop(node_id, None)
        self._overdue.discard(node_id)

    def review(self, owing: Set[int]) -> None:
        """Stop waiting for the nodes that have owed an answer for too long."""
        context, limit_ms = self._context, return_limit_ms(self._ring.settings)
        self._overdue &= self.expected()
        self._owing_since = {node: self._owing_since.get(node, context.now) for node in sorted(owing - self._overdue)}
        for node_id, since in self._owing_since.items():
            if context.now < since + limit_ms:
                context.wake_at(TIMER, since + limit_ms)
                continue
            self._overdue.add(node_id)
            name = self._ring.name_of(node_id)
            context.log("warning", f"corosync runs on {name}, but its ccm has not responded for {limit_ms} ms")
