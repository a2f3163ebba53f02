# SPDX-License-Identifier: GPL-2.0-or-later
"""Tracks manual stops of vital workers (HA_VITAL), in order to warn the operator.

Problem. Without a vital worker, the node's resources keep running while its peers start them too (split brain). rmd
cannot refuse the stop, because `supervisorctl restart` begins with the same request. It cannot wait for the start
either, because the peers would declare the node dead.

Rule. rmd restarts the worker as soon as it has exited. If no start request follows, the operator meant the stop to
last, and gets a warning.
"""

from __future__ import annotations

from ha.lib.machine import Instant

START_AWAITED_MS = 2_000
"""If no start request follows a stop within this time, the stop was not part of a restart."""

ADVICE = "To stop the node, run rmd --stop; to leave its resources running, see rmd --help"


class ManualStops:
    """The names of the vital workers that were stopped manually, with no start request since."""

    def __init__(self) -> None:
        self._warn_at: dict[str, Instant | None] = {}

    def __contains__(self, worker: str) -> bool:
        return worker in self._warn_at

    def stopped(self, worker: str, now: Instant) -> None:
        self._warn_at[worker] = now + START_AWAITED_MS

    def started(self, worker: str) -> None:
        del self._warn_at[worker]

    def warnings(self, now: Instant) -> list[str]:
        """Return a warning for each stop that no start request has followed in time. Each is returned once."""
        due = [worker for worker, at in self._warn_at.items() if at is not None and now >= at]
        self._warn_at.update(dict.fromkeys(due))
        return [
            f"{worker} was stopped manually and has been restarted: the node is not safe without it (HA_VITAL). "
            f"{ADVICE}"
            for worker in due
        ]
