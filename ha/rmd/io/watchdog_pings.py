# SPDX-License-Identifier: GPL-2.0-or-later
"""Decides when rmd sends WATCHDOG=1 to systemd, and how long systemd waits for the next one.

Problem. systemd cannot tell a hung rmd from one that waits for a disk, is paused with its machine, or reloads slowly.

Rule. systemd is only the fallback for apphbd, so it waits longer than apphbd would. Each ping carries that time. So it
follows rmd.cf, and also applies in a unit that was started by a release with a shorter WatchdogSec. A reload runs
outside the main loop, so each of its slow steps begins with a ping too.

Source: sd_notify(3), sd_watchdog_enabled(3).
"""

from __future__ import annotations

from collections.abc import Callable

from ha.lib.machine import Instant
from ha.rmd.io.pair import BUSY_DEADLINE_MS
from ha.rmd.model import Settings

MAX_INTERVAL_MS = 5_000
MARGIN_MS = 30_000
"""Covers the time since the last ping, and the replacement of rmd by apphbd."""


def timeout_ms(unit_ms: int, settings: Settings) -> int:
    """Return how long systemd must wait for a ping. `unit_ms` is WatchdogSec, which is never shortened."""
    return max(unit_ms, max(settings.stall_timeout_ms, settings.pair_deadline_ms, BUSY_DEADLINE_MS) + MARGIN_MS)


class WatchdogPings:
    """`unit_ms` is WatchdogSec, or 0 without it. `send` returns False if its ping was lost."""

    def __init__(self, unit_ms: int, send: Callable[[], bool], now: Callable[[], Instant]) -> None:
        self._interval_ms, self._send, self._now = min(unit_ms // 2, MAX_INTERVAL_MS), send, now
        self.due: Instant | None = 0 if unit_ms else None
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
