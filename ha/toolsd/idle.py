# SPDX-License-Identifier: GPL-2.0-or-later
"""Decides when an unused toolsd exits. Pure.

After a few commands, toolsd should give its memory back soon. But an agent that calls a tool in every monitor should
find it running. So toolsd stays for twice the longest pause between two calls, counting the pause before it started.
"""

from __future__ import annotations

from ha.machine import Instant

MIN_STAY_MS = 15_000
MAX_PAUSE_MS = 150_000
"""Calls that are further apart are too rare to keep toolsd running for."""


class IdleTimeout:
    """`last_call` is that of the previous toolsd, if there was one. The start at `now` counts as a call."""

    def __init__(self, last_call: Instant | None, now: Instant) -> None:
        self.last_call = now if last_call is None else last_call
        self._stay_ms = MIN_STAY_MS
        self.on_call(now)

    def on_call(self, now: Instant) -> None:
        pause_ms = now - self.last_call
        if pause_ms <= MAX_PAUSE_MS:
            self._stay_ms = max(self._stay_ms, 2 * pause_ms)
        self.last_call = now

    @property
    def exit_at(self) -> Instant:
        return self.last_call + self._stay_ms
