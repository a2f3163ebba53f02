# SPDX-License-Identifier: GPL-2.0-or-later
"""Decides when rmd sends WATCHDOG=1 to systemd.

The main loop sends a ping after half of WatchdogSec. A reload runs outside that loop, and on a busy machine it takes
longer than the other half. So each slow step begins with a ping too, and has at least nine tenths of WatchdogSec. That
is longer than the deadline of apphbd for such a step, so apphbd is the one that replaces a hung rmd.

Source: sd_notify(3), sd_watchdog_enabled(3).
"""

from __future__ import annotations

from collections.abc import Callable

from ha.lib.machine import Instant


class WatchdogPings:
    """`interval_ms` is half of WatchdogSec, or 0 without it. `send` returns False if its ping was lost."""

    def __init__(self, interval_ms: int, send: Callable[[], bool], now: Callable[[], Instant]) -> None:
        self._interval_ms, self._send, self._now = interval_ms, send, now
        self.due: Instant | None = 0 if interval_ms else None
        """When `send_if_due` must be called next."""
        self._earliest: Instant | None = None
        """Limits the rate, because a queue full of pings would drop READY=1. None before the first ping."""

    def send_if_due(self) -> None:
        if self.due is not None and self._now() >= self.due:
            self._ping()

    def send_early(self) -> None:
        """Ping before a step that may be slow. The first ping starts systemd's timer, so it is never sent early."""
        if self._earliest is not None and self._now() >= self._earliest:
            self._ping()

    def _ping(self) -> None:
        now = self._now()
        self._earliest = now + self._interval_ms // 5
        self.due = now + self._interval_ms if self._send() else self._earliest
