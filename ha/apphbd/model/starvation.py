# SPDX-License-Identifier: GPL-2.0-or-later
"""Tells a process that is starved of CPU time from one that is hung. rmd uses this for workers, and apphbd for rmd.

Problem. On an overloaded machine, a healthy worker can wait for a CPU longer than its heartbeat deadline. Restarting it
does not help, because its replacement would wait as long.

Rule. The deadline is extended, up to a limit, while the process spends most of its time waiting for a CPU. The kernel
reports that time in /proc/PID/schedstat (Documentation/scheduler/sched-stats.rst), but only once a wait is over.
"""

from __future__ import annotations

from msgspec import Struct

from ha.machine import Instant

MAX_DEADLINES = 5
"""A starved process counts as hung after this many of its deadlines."""


class Usage(Struct, frozen=True):
    """The kernel's scheduling statistics of a process."""

    ran_ms: int
    waited_ms: int
    """The total time for which the process has waited for a CPU. `ran_ms` is its total CPU time."""
    is_runnable: bool
    """The process is running or waiting for a CPU now."""
    is_asleep: bool = False
    """The process is sleeping or stopped, and is not waiting for a disk or a debugger."""


class ReadUsage(Struct, frozen=True):
    """The core's request to read a process's statistics. The outcome is a Usage, or None if they are unavailable."""

    pid: int


class _Silent(Struct):
    """A process that is late, with its `usage` at the time `seen_at`. `due` is set once its deadline was extended."""

    since: Instant
    seen_at: Instant
    usage: Usage
    due: Instant | None = None

    def was_starved(self, usage: Usage, now: Instant) -> bool:
        """Return True if the process has waited for a CPU during most of the time since `seen_at`."""
        half_ms = (now - self.seen_at) / 2
        is_waiting = usage.is_runnable and usage.ran_ms - self.usage.ran_ms < half_ms
        return is_waiting or usage.waited_ms - self.usage.waited_ms >= half_ms


class Starvation:
    def __init__(self) -> None:
        self._silent: dict[int, _Silent] = {}

    def late(self, pid: int, silent_ms: int, usage: Usage | None, now: Instant) -> None:
        """Record the statistics of a process that has become late, as the baseline for `excuses`."""
        if usage is not None:
            self._silent[pid] = _Silent(now - silent_ms, now, usage)

    def excuses(self, pid: int, usage: Usage | None, deadline_ms: int, now: Instant) -> bool:
        """Return True if a process that has missed its deadline is starved, and extend the deadline by half in that
        case.

        Without a baseline, it is enough that the process is runnable now.
        """
        silent = self._silent.pop(pid, None)
        since = now - deadline_ms if silent is None else silent.since
        if usage is None or now - since >= MAX_DEADLINES * deadline_ms:
            return False
        if not (usage.is_runnable if silent is None else silent.was_starved(usage, now)):
            return False
        self._silent[pid] = _Silent(since, now, usage, now + deadline_ms // 2)
        return True

    def forget(self, pid: int) -> None:
        """Forget a process whose heartbeats have resumed, or that has exited."""
        self._silent.pop(pid, None)

    def due(self) -> Instant | None:
        return min((silent.due for silent in self._silent.values() if silent.due is not None), default=None)

    def overdue(self, now: Instant) -> dict[int, int]:
        """Return the pids whose extended deadline has passed, each with its time without a heartbeat in ms."""
        return {pid: now - one.since for pid, one in self._silent.items() if one.due is not None and one.due <= now}
