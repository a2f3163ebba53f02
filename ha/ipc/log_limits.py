# SPDX-License-Identifier: GPL-2.0-or-later
"""Rate limits for log lines that outsiders can trigger, or that a lasting failure repeats."""

from __future__ import annotations

from ha.lib.machine import Instant

MAX_LINES = 20
PERIOD_MS = 10_000
"""The default limit is MAX_LINES per PERIOD_MS, so that a whole day's flood still fits into a log file."""

REMIND_MS = 600_000
"""How often a lasting failure is logged again, so that it shows near the end of the log."""


class Moderation:
    """A rate limit for one kind of log line. `subject` names them in the summary, as in "links refused or closed"."""

    def __init__(self, subject: str, max_lines: int = MAX_LINES, period_ms: int = PERIOD_MS) -> None:
        assert max_lines > 0 and period_ms > 0
        self._subject = subject
        self._max_lines = max_lines
        self._period_ms = period_ms
        self._lines = 0
        self._until: Instant = 0

    def admits(self, now: Instant) -> bool:
        """Count one log line, and return True if it may be written. The first line after a period starts a new one."""
        if now >= self._until and self._lines <= self._max_lines:
            self._lines, self._until = 0, now + self._period_ms
        self._lines += 1
        return self._lines <= self._max_lines

    def summary(self, now: Instant) -> str:
        """Return a line with the number of suppressed lines, once after a period that had any. Otherwise return ""."""
        left_out = self._lines - self._max_lines
        if now < self._until or left_out <= 0:
            return ""
        self._lines = 0
        return f"suppressed {left_out} more log lines in {self._period_ms // 1000} s: {self._subject}"


class Trouble:
    """Tracks a failure that repeats until it is fixed, so that it is logged at once and then every REMIND_MS."""

    def __init__(self) -> None:
        self._log_at: Instant | None = None

    def goes_on(self, now: Instant) -> bool:
        """Record one more failure, and return True if it should be logged."""
        if self._log_at is not None and now < self._log_at:
            return False
        self._log_at = now + REMIND_MS
        return True

    def is_over(self) -> bool:
        """Record a success, and return True if it ends a failure, so that the recovery should be logged."""
        was_failing, self._log_at = self._log_at is not None, None
        return was_failing
