# SPDX-License-Identifier: GPL-2.0-or-later
"""Packs the actions, reports and acknowledgements for one peer into few messages.

Problem. Each message costs both heartbeat workers far more than its content does, and a burst has tens of thousands.

Rule. The messages of one step travel together. A busy crmd also waits a little for those of later steps. The order of
all messages to a peer is kept, so to the protocol a batch is only a slower network.
"""

from __future__ import annotations

from ha.crm.msg import MAX_BATCH, Batch, Batchable, Order
from ha.lib.machine import Outbox, Remote

TIMER = "batches/send"


class Batches:
    def __init__(self, outbox: Outbox) -> None:
        self._outbox = outbox
        self._readers: set[str] = set()
        self._held: dict[str, list[Batchable]] = {}
        self._is_timer_armed = False

    def is_reader(self, node: str) -> bool:
        """Return True if the node's crmd has announced that it reads Batch, Ping and Pong."""
        return node in self._readers

    def set_reader(self, node: str, is_reader: bool) -> None:
        if is_reader:
            self._readers.add(node)
            return
        self._readers.discard(node)
        for message in self._held.pop(node, ()):
            self._outbox.send(Remote(node, "crmd"), message)

    def add(self, node: str, message: Batchable) -> None:
        assert node in self._readers, f"{node} does not read batches"
        held = self._held.setdefault(node, [])
        held.append(message)
        if len(held) == MAX_BATCH:
            self.send_to(node)

    def discard_actions(self) -> None:
        """Drop the held actions, because the view or the role under which they were queued may have ended.

        To their window they are lost messages, which it sends again if they are still wanted.
        """
        self._held = {node: [each for each in held if not isinstance(each, Order)] for node, held in self._held.items()}

    def send_to(self, node: str) -> None:
        """Send the messages that are held for the node."""
        if held := self._held.pop(node, None):
            self._outbox.send(Remote(node, "crmd"), held[0] if len(held) == 1 else Batch(messages=held))

    def send_all(self) -> None:
        for node in list(self._held):
            self.send_to(node)
        if self._is_timer_armed:
            self._is_timer_armed = False
            self._outbox.disarm(TIMER)

    def finish_step(self, hold_ms: int) -> None:
        """Send the held messages now, or at the latest after `hold_ms`."""
        if not hold_ms:
            self.send_all()
        elif self._held and not self._is_timer_armed:
            self._is_timer_armed = True
            self._outbox.arm_in(TIMER, hold_ms)
