# SPDX-License-Identifier: GPL-2.0-or-later
"""The multicasts of this node's workers that wait for a view or for the send window."""

from __future__ import annotations

from collections import deque

from ha.ccm.msg import MAX_MULTICAST_BYTES, Multicast
from ha.lib.machine import Outbox

MAX_WAITING, MAX_WAITING_BYTES = 10_000, 32 * 1024 * 1024
"""Further messages are dropped and logged."""


class MulticastQueue:
    def __init__(self, outbox: Outbox) -> None:
        self._outbox = outbox
        self._waiting: deque[tuple[str, Multicast]] = deque()
        self._waiting_bytes = 0
        self._is_dropping = False

    def __len__(self) -> int:
        return len(self._waiting)

    def submit(self, from_module: str, message: Multicast) -> None:
        if len(message.body) > MAX_MULTICAST_BYTES:
            size = f"{len(message.body)} bytes, the limit is {MAX_MULTICAST_BYTES}"
            self._outbox.log("error", f"dropped a multicast of {from_module}: it has {size}")
            return
        is_full = len(self._waiting) >= MAX_WAITING or self._waiting_bytes + len(message.body) > MAX_WAITING_BYTES
        if not is_full:
            self._waiting.append((from_module, message))
            self._waiting_bytes += len(message.body)
        elif not self._is_dropping:
            self._outbox.log("error", f"the multicast queue is full; dropping messages of {from_module}")
        self._is_dropping = is_full

    def take(self, room_bytes: int) -> tuple[str, Multicast] | None:
        """Remove and return the oldest message with its sending module, if there is one and its body fits."""
        if not self._waiting or len(self._waiting[0][1].body) > room_bytes:
            return None
        self._waiting_bytes -= len(self._waiting[0][1].body)
        return self._waiting.popleft()
