# SPDX-License-Identifier: GPL-2.0-or-later
"""Decides when the DC calls the shipped alert agents, which then examine the cluster themselves.

A review follows shortly after a failure, the end of a recovery, or a change of the members. The pause then doubles up
to a minute. These later reviews retry undelivered messages, and find the errors that have no event.
"""

from __future__ import annotations

from ha.crm.core.member.alerts import Alerts
from ha.crm.core.member.context import Context
from ha.crm.core.member.timeline import Timeline

TIMER = "reviews"
FIRST_PAUSE_MS = 2_000
"""Most recoveries end within this time, so the agents do not compete with them for the processor."""
MAX_PAUSE_MS = 60_000


class AlertReviews:
    def __init__(self, context: Context, timeline: Timeline, alerts: Alerts) -> None:
        self._context, self._timeline, self._alerts = context, timeline, alerts
        self._seen: tuple[int, int] | None = None
        self._pause_ms = 0
        """The pause of the running timer, or 0."""

    def finish_step(self) -> None:
        """Have a review soon if something has happened. Further events do not postpone it."""
        if self._alerts.shipped_since_ms:
            counts = (self._timeline.milestones, self._alerts.changes)
            if counts != self._seen and self._pause_ms != FIRST_PAUSE_MS:
                self._arm(FIRST_PAUSE_MS)
            self._seen = counts

    def on_timer(self) -> None:
        if self._alerts.shipped_since_ms:
            self._alerts.review()
            self._arm(min(2 * max(self._pause_ms, FIRST_PAUSE_MS), MAX_PAUSE_MS))
        else:
            self._pause_ms = 0

    def close(self) -> None:
        if self._pause_ms:
            self._context.disarm(TIMER)

    def _arm(self, pause_ms: int) -> None:
        self._pause_ms = pause_ms
        self._context.arm_in(TIMER, pause_ms)
