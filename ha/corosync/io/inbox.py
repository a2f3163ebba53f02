# SPDX-License-Identifier: GPL-2.0-or-later
"""Turns the C callbacks of corosync's libraries into the values of ha.corosync.model.api."""

from __future__ import annotations

from collections.abc import Callable
from ctypes import string_at
from typing import Any

from ha.corosync.io import structures
from ha.corosync.model.api import (
    Callback,
    Delivered,
    GroupChanged,
    LeaveReason,
    Process,
    QuorumChanged,
    RingChanged,
    RingId,
    ShutdownRequested,
)

LEAVE_REASONS: dict[int, LeaveReason] = {2: "left", 3: "node down", 5: "process down"}


class Inbox:
    """Collects callbacks. It owns the C function pointers, so it must live as long as the handles that have them."""

    def __init__(self) -> None:
        self.has_changed_keys = False
        """A tracked key of cmap has changed. The reader resets it."""
        self.size = 0
        """The bytes of the collected messages."""
        self._callbacks: list[Callback] = []
        self._failure: BaseException | None = None
        self.on_deliver = structures.OnDeliver(self._guarded(self._on_deliver))
        self.on_group = structures.OnGroup(self._guarded(self._on_group))
        self.on_ring = structures.OnRing(self._guarded(self._on_ring))
        self.on_quorum = structures.OnQuorum(self._guarded(self._on_quorum))
        self.on_shutdown = structures.OnShutdown(self._guarded(self._on_shutdown))
        self.on_key = structures.OnKey(self._guarded(self._on_key))

    def take(self) -> list[Callback]:
        """Return and forget what was collected. Raises the exception of a failed callback, as one is then missing."""
        if self._failure is not None:
            raise self._failure
        callbacks, self._callbacks, self.size = self._callbacks, [], 0
        return callbacks

    def _guarded(self, function: Callable[..., None]) -> Callable[..., None]:
        """Return a callback that keeps its exception for `take`. ctypes would only print it."""

        def callback(_handle: int, *args: Any) -> None:
            try:
                function(*args)
            except BaseException as error:
                self._failure = error

        return callback

    def _on_deliver(self, _group: int, node_id: int, pid: int, data: int, length: int) -> None:
        self._callbacks.append(Delivered(Process(node_id, pid), string_at(data, length)))
        self.size += length

    def _on_group(
        self, _group: int, members: Any, member_count: int, left: Any, left_count: int, joined: Any, joined_count: int
    ) -> None:
        self._callbacks.append(
            GroupChanged(
                members=tuple(map(_process, members[:member_count])),
                joined=tuple(map(_process, joined[:joined_count])),
                left=tuple((_process(one), LEAVE_REASONS[one.reason]) for one in left[:left_count]),
            )
        )

    def _on_ring(self, ring: structures.Ring, count: int, node_ids: Any) -> None:
        self._callbacks.append(RingChanged(RingId(ring.node_id, ring.sequence), tuple(node_ids[:count])))

    def _on_quorum(self, quorate: int, ring: structures.Ring, count: int, node_ids: Any) -> None:
        ring_id = RingId(ring.node_id, ring.sequence)
        self._callbacks.append(QuorumChanged(ring_id, tuple(node_ids[:count]), bool(quorate)))

    def _on_shutdown(self, _flags: int) -> None:
        self._callbacks.append(ShutdownRequested())

    def _on_key(self, *_change: Any) -> None:
        self.has_changed_keys = True


def _process(address: structures.Address) -> Process:
    return Process(address.node_id, address.pid)
