# SPDX-License-Identifier: GPL-2.0-or-later
"""Rate limiting of log messages to one per subject and interval, so that no peer or client can flood the log."""

from __future__ import annotations

from ha.lib.machine import Instant, Level, Outbox

INTERVAL_MS = 10_000
MAX_SUBJECTS = 256


class Throttle:
    def __init__(self, outbox: Outbox) -> None:
        self.outbox = outbox
        self.last: dict[str, tuple[Instant, int]] = {}
        """By subject: when it was last logged, and how many messages were suppressed since."""

    def log(self, subject: str, level: Level, text: str) -> None:
        now = self.outbox.now
        moment, count = self.last.get(subject, (None, 0))
        if moment is not None and now < moment + INTERVAL_MS:
            self.last[subject] = (moment, count + 1)
            return
        if moment is None and len(self.last) >= MAX_SUBJECTS:
            self.last.pop(next(iter(self.last)))
        self.last[subject] = (now, 0)
        self.outbox.log(level, f"{text} (and {count} more like it)" if count else text)
