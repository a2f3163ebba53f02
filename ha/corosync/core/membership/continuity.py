# SPDX-License-Identifier: GPL-2.0-or-later
"""Lets a restarted ccm know that its node has had quorum without a gap (`Standing.is_current`).

Problem. Half of the votes need that knowledge. But while no ccm runs, the other half may go on alone and then fail.

Rule. A restart counts like a pause of the worker, which is a gap if it lasts for a deadtime. So a ccm that knows of no
gap keeps leaving a memo with the time, and its successor relies on a memo that is younger than a deadtime.

* corosync accepts no connection while a new ring waits for its verdict. That wait is no pause, and has the limit after
  which corosync counts as hung.
* A node that has joined the ring since the memo may have had quorum in another ring, which is a gap.
* The successor renews the memo only after a round, because the others do not wait for a ccm that never answers.
"""

from __future__ import annotations

from ha.corosync.core.membership.context import Context
from ha.corosync.core.membership.doubt import hung_after_ms
from ha.corosync.core.membership.ring import Ring
from ha.corosync.core.membership.views import Views
from ha.corosync.model.api import LeaveMemo, Memo
from ha.corosync.model.settings import Settings
from ha.lib.machine import Execute, Instant

TIMER = "continuity"
TICK_MS = 200
"""The time between two steps while the worker waits for its connection. What exceeds it is a pause."""
RENEWALS_PER_TOKEN = 10
"""An upper limit. An idle worker takes half as many steps, for its echoes (`doubt`)."""


def _may_need_memo(settings: Settings) -> bool:
    """Return True if a quorum device or auto_tie_breaker could choose one half of the votes."""
    return settings.device is not None or (not settings.two_node and sum(settings.votes().values()) % 2 == 0)


class Continuity:
    def __init__(self, context: Context, views: Views) -> None:
        self._context, self._views = context, views
        self._memo: Memo | None = None
        """The memo that the next run would find."""
        self._waiting_at: Instant | None = None
        """The latest step before the connection."""
        self._waited_ms = 0
        """For how long this worker has been running without a connection."""
        self._has_answered = False
        self._writes = 0

    def review_without_corosync(self) -> None:
        """Count the wait of a restarted worker for its first connection."""
        now, view = self._context.now, self._context.state.view
        if view is not None and view.quorate:
            self._waited_ms += 0 if self._waiting_at is None else min(now - self._waiting_at, TICK_MS)
            self._waiting_at = now
            self._context.wake_at(TIMER, now + TICK_MS)

    def on_attached(self, memo: Memo | None, settings: Settings) -> None:
        """Rely on the previous run's memo, if it is valid. The loss of an earlier connection has ended the view."""
        self._memo, state = memo, self._context.state
        if memo is not None and memo.life == state.life and state.view is not None and state.view.quorate:
            age_ms = self._context.now - memo.at
            if age_ms - self._waited_ms < settings.deadtime_ms and age_ms < hung_after_ms(settings):
                self._views.is_current = True

    def on_ring(self, ring: Ring) -> None:
        if not self._has_answered and self._memo is not None and not set(ring.node_ids()) <= set(self._memo.node_ids):
            self._views.on_gap()

    def review(self, ring: Ring, *, is_settled: bool) -> None:
        """Renew the memo, or withdraw it."""
        self._has_answered |= is_settled
        now, memo = self._context.now, self._memo
        if not self._views.is_current or ring.verdict is False or not _may_need_memo(ring.settings):
            self._leave(None)
        elif self._has_answered and (
            memo is None
            or memo.node_ids != ring.node_ids()
            or now - memo.at >= ring.settings.token_ms // RENEWALS_PER_TOKEN
        ):
            self._leave(Memo(self._context.state.life, now, ring.node_ids()))

    def _leave(self, memo: Memo | None) -> None:
        if memo != self._memo:
            self._memo, self._writes = memo, self._writes + 1
            self._context.emit(Execute(f"memo {self._writes}", LeaveMemo(memo)))
