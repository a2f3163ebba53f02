# SPDX-License-Identifier: GPL-2.0-or-later
"""What corosync reports on one connection: the ring, the group and its verdict on quorum."""

from __future__ import annotations

from ha.corosync.model.api import Process, QuorumChanged, RingChanged, RingId
from ha.corosync.model.settings import Settings


def verdict_on(ring: RingId, latest: QuorumChanged | None) -> bool | None:
    """Return whether corosync gives `ring` quorum, or None while it has not decided.

    A quorum device takes seconds to vote on a new ring. The verdict on the previous one says nothing meanwhile.
    """
    return latest.is_quorate if latest is not None and latest.ring == ring else None


class Ring:
    def __init__(self, process: Process, settings: Settings) -> None:
        self.process = process
        self.settings = settings
        self.group: tuple[Process, ...] = ()
        self.current: RingChanged | None = None
        self.quorum: QuorumChanged | None = None

    @property
    def verdict(self) -> bool | None:
        return None if self.current is None else verdict_on(self.current.ring, self.quorum)

    def node_ids(self) -> tuple[int, ...]:
        return () if self.current is None else self.current.node_ids

    def names(self) -> set[str]:
        """Return the nodes whose corosync is in the ring."""
        return {node.name for node in self.settings.nodes if node.node_id in self.node_ids()}

    def name_of(self, node_id: int) -> str:
        return self.settings.names().get(node_id, f"node {node_id}")
