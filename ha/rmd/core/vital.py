# SPDX-License-Identifier: GPL-2.0-or-later
"""Vital workers that were stopped by hand: whether that was the first half of a restart, or has to be warned of.

Without such a worker the node's resources run on while its peers start second copies, so rmd starts it again as soon as
it has ended. The stop cannot be refused instead: `supervisorctl restart` is the same stop, and then a start. Nor can
the start be waited for: the peers count the milliseconds.
"""

from __future__ import annotations

from ha.machine import Instant

START_AWAITED_MS = 2_000
"""A stop that no start follows within this was meant to last."""

ADVICE = "To stop the node, run rmd --stop; to leave its resources running, see rmd --help"


class StopsByHand:
    """Those that no start has followed yet, by the worker's name."""

    def __init__(self) -> None:
        self._warn_at: dict[str, Instant | None] = {}

    def __contains__(self, worker: str) -> bool:
        return worker in self._warn_at

    def stopped(self, worker: str, now: Instant) -> None:
        self._warn_at[worker] = now + START_AWAITED_MS

    def started(self, worker: str) -> None:
        del self._warn_at[worker]

    def warnings(self, now: Instant) -> list[str]:
        """Each is given once."""
        due = [worker for worker, at in self._warn_at.items() if at is not None and now >= at]
        self._warn_at.update(dict.fromkeys(due))
        return [
            f"{worker} was stopped manually and has been restarted: the node is not safe without it (HA_VITAL). "
            f"{ADVICE}"
            for worker in due
        ]
