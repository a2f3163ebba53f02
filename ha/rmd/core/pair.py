# SPDX-License-Identifier: GPL-2.0-or-later
"""Detects a frozen apphbd, without blaming it for time in which rmd itself was stalled."""

from __future__ import annotations

from ha.lib.machine import Instant

LATENESS_TOLERANCE_MS = 50
"""If rmd sends its own heartbeat later than this, it was stalled, and that time does not count against apphbd."""


class PairWatch:
    """Tracks the heartbeat deadline of the current apphbd process."""

    def __init__(self, start_deadline_ms: int, deadline_ms: int) -> None:
        self._start_deadline_ms = start_deadline_ms
        self._deadline_ms = deadline_ms
        self._since: Instant | None = None
        self.limit_ms = start_deadline_ms
        """The length of the current deadline."""

    def started(self, now: Instant) -> None:
        self._since = now
        self.limit_ms = self._start_deadline_ms

    def ended(self) -> None:
        self._since = None

    def beat(self, now: Instant) -> None:
        if self._since is not None:
            self._since = now
            self.limit_ms = self._deadline_ms

    def on_stall(self, late_ms: int, now: Instant) -> None:
        """Extend apphbd's deadline by the `late_ms` for which rmd itself was stalled.

        The deadline is not restarted, because on a busy machine rmd is slightly late all the time.
        """
        if late_ms > LATENESS_TOLERANCE_MS and self._since is not None:
            self._since = min(now, self._since + late_ms)

    def extend(self, now: Instant) -> None:
        """Move a deadline that has passed to half its length from now."""
        self._since = now - self.limit_ms // 2

    @property
    def due(self) -> Instant | None:
        """When apphbd counts as frozen unless a heartbeat arrives; None if it is not running."""
        return None if self._since is None else self._since + self.limit_ms

    def frozen(self, now: Instant) -> bool:
        return self.due is not None and now >= self.due

    def silent_ms(self, now: Instant) -> int:
        return 0 if self._since is None else now - self._since
