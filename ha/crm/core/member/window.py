# SPDX-License-Identifier: GPL-2.0-or-later
"""A sender's queue for one peer: it limits the unacknowledged messages, and decides when they are sent again.

Problem. To a sender, a slow peer looks like a lost message. Resending then makes the peer slower still.

Rule. When the oldest message stays unacknowledged, the sender sends a Ping. Messages between two crmds keep their
order, so the Pong proves that the message is in no queue any more. Only then are the messages sent again. A peer of
release 0.1.0 does not read a Ping, and gets the messages instead. The wait doubles each time.
"""

from __future__ import annotations

from itertools import islice
from typing import Generic, TypeVar

from ha.crm.core.member.context import Context
from ha.crm.msg import Ping, Pong

WINDOW = 128
"""The most messages that are sent and not acknowledged."""
FIRST_WAIT_MS = 500
MAX_WAIT_MS = 4_000

Key = TypeVar("Key")
Item = TypeVar("Item")


class Window(Generic[Key, Item]):
    """Holds each item from `add` until `remove`. The owner sends what `take_sendable` returns."""

    def __init__(self, context: Context, timer: str) -> None:
        self._context, self._timer = context, timer
        self._waiting: dict[Key, Item] = {}
        self._sent: dict[Key, Item] = {}
        self._watched: Key | None = None
        """The oldest sent item when the timer was armed."""
        self._watched_since = context.now
        self._wait_ms = FIRST_WAIT_MS
        self._ping: Ping | None = None
        """The Ping that was sent after the watched item."""

    def __len__(self) -> int:
        return len(self._sent) + len(self._waiting)

    @property
    def oldest(self) -> Key | None:
        return next(iter(self._sent or self._waiting), None)

    @property
    def unanswered_ms(self) -> int:
        """For how long the oldest item has been sent without an acknowledgement."""
        return self._context.now - self._watched_since if self._watched in self._sent else 0

    def add(self, key: Key, item: Item) -> None:
        """Queue an item, unless it is already queued or in flight."""
        if key not in self._sent:
            self._waiting[key] = item

    def remove(self, key: Key) -> Item | None:
        """Remove and return an item that was acknowledged or is no longer needed. Return None if there is none."""
        if key not in self._sent:
            return self._waiting.pop(key, None)
        item = self._sent.pop(key)
        if not self._sent:
            self._context.disarm(self._timer)
        return item

    def take_sendable(self) -> list[Item]:
        """Return the waiting items that fit into the window, and count them as sent."""
        keys = list(islice(self._waiting, WINDOW - len(self._sent)))
        if keys and not self._sent:
            self._watch(keys[0])
        self._sent.update((key, self._waiting.pop(key)) for key in keys)
        return [self._sent[key] for key in keys]

    def restart(self) -> None:
        """Make the sent items wait again, because their receiver has changed."""
        self._watched = None
        self._requeue()

    def clear(self) -> None:
        self.restart()
        self._waiting = {}

    def on_timer(self, node: str) -> None:
        """Find out whether the oldest sent item was lost on its way to `node`, unless it is a new one."""
        if not self._sent:
            return
        if (oldest := next(iter(self._sent))) != self._watched:
            self._watch(oldest)
            return
        self._wait_ms = min(2 * self._wait_ms, MAX_WAIT_MS)
        if not self._context.batches.is_reader(node):
            self._requeue()
            return
        self._ping = self._ping or Ping(serial=self._context.next_serial())
        self._context.send_to_peer(node, self._ping)
        self._context.arm_in(self._timer, self._wait_ms)

    def on_pong(self, pong: Pong) -> None:
        if self._ping is not None and pong.serial == self._ping.serial and self._watched in self._sent:
            self._requeue()

    def _watch(self, key: Key) -> None:
        if key != self._watched:
            self._watched, self._watched_since, self._wait_ms = key, self._context.now, FIRST_WAIT_MS
        self._ping = None
        self._context.arm_in(self._timer, self._wait_ms)

    def _requeue(self) -> None:
        if self._sent:
            self._waiting, self._sent = self._sent | self._waiting, {}
            self._context.disarm(self._timer)
