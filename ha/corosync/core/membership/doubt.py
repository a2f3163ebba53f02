# SPDX-License-Identifier: GPL-2.0-or-later
"""Whether this node's knowledge of the ring is recent.

Problem. corosync reports nothing between a failure and the next ring. After a pause of the host it even claims its old
quorum for seconds, although the others have gone on.

Rule. A message that comes back from corosync shows that the ring worked when it was sent. If that was longer ago than
the others need to exclude this node, the view is in doubt. The time runs from the sending, so this covers both a
missing echo and a pause. If nothing comes back for much longer than a new ring takes, corosync counts as hung.
"""

from __future__ import annotations

from collections import deque

from ha.corosync.core.membership import wire
from ha.corosync.core.membership.context import Context
from ha.corosync.core.membership.ring import Ring
from ha.corosync.core.session import Session
from ha.corosync.model.settings import Settings
from ha.lib.machine import Instant

ECHO, OVERDUE = "echo", "echo-overdue"
HUNG_DEADTIMES = 2


def is_stale(confirmed_at: Instant, now: Instant, limit_ms: int) -> bool:
    """Return True if the latest message that came back was sent too long ago to vouch for the ring."""
    return now - confirmed_at >= limit_ms


def hung_after_ms(settings: Settings) -> int:
    return HUNG_DEADTIMES * settings.deadtime_ms + settings.device_wait_ms


class Echoes:
    """Sends all messages of one connection, and times their return."""

    def __init__(self, context: Context, session: Session, ring: Ring) -> None:
        self._context, self._session, self._ring = context, session, ring
        self._sent_at: deque[Instant] = deque()
        self._confirmed_at = context.now
        self._last_sent_at = context.now
        self._running_since = context.now
        """The end of this worker's last pause."""
        self.proven_at: Instant | None = None
        """When a message was sent that has come back, and after whose return another was sent and has come back too."""
        self._first_of_two: tuple[Instant, int] | None = None
        """When a message that has come back was sent, and how many of those sent before its return are still out."""

    @property
    def _limit_ms(self) -> int:
        return self._ring.settings.token_ms * 3 // 4

    def is_overdue(self) -> bool:
        return is_stale(self._confirmed_at, self._context.now, self._limit_ms)

    def is_hung(self) -> bool:
        """Return True if nothing has come back, while this worker ran, in the time that the others wait for it."""
        return self._context.now - max(self._confirmed_at, self._running_since) >= hung_after_ms(self._ring.settings)

    def on_pause(self) -> None:
        self._running_since = self._context.now

    def send(self, message: wire.GroupMessage) -> None:
        is_queued = self._session.send(wire.encode(message))
        assert is_queued, "the windows of this worker are far below the limit of the queue"
        self._sent_at.append(self._context.now)
        self._last_sent_at = self._context.now

    def on_returned(self) -> None:
        if not self._sent_at:
            return
        self._confirmed_at = self._sent_at.popleft()
        sent_at, in_between = self._first_of_two or (None, 0)
        if sent_at is not None and in_between:
            self._first_of_two = sent_at, in_between - 1
        else:
            self.proven_at, self._first_of_two = sent_at, (self._confirmed_at, len(self._sent_at))

    def hurry(self) -> None:
        """Send an echo now, unless a message is on its way."""
        if not self._sent_at:
            self.send(wire.Echo())

    def review(self) -> None:
        """Send an echo every fifth of the token timeout. The timer never stops, so a longer gap is a pause."""
        context, interval_ms = self._context, max(self._ring.settings.token_ms // 5, 1)
        if not self._sent_at and context.now >= self._last_sent_at + interval_ms:
            self.send(wire.Echo())
        due = self._last_sent_at + interval_ms
        context.wake_at(ECHO, due if due > context.now else context.now + interval_ms)
        if self._confirmed_at + self._limit_ms <= context.now + interval_ms:
            context.wake_at(OVERDUE, self._confirmed_at + self._limit_ms)
