# SPDX-License-Identifier: GPL-2.0-or-later
"""apphbd's timers. Their deadlines are remembered, so that apphbd can tell how late it was woken."""

from __future__ import annotations

from ha.lib.machine import Instant, Outbox


class Timers:
    """Arms and disarms timers through the outbox, and knows which are armed."""

    def __init__(self, outbox: Outbox) -> None:
        self._outbox = outbox
        self._deadlines: dict[str, Instant] = {}

    def deadline(self, timer: str) -> Instant | None:
        """Return when the timer fires, or None if it is not armed."""
        return self._deadlines.get(timer)

    def arm_at(self, timer: str, deadline: Instant) -> None:
        self._deadlines[timer] = deadline
        self._outbox.arm_at(timer, deadline)

    def disarm(self, timer: str) -> None:
        if self._deadlines.pop(timer, None) is not None:
            self._outbox.disarm(timer)

    def on_fired(self, timer: str) -> int:
        """Forget a timer that has fired, and return by how many milliseconds it was late."""
        return self._outbox.now - self._deadlines.pop(timer)
