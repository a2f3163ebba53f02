# SPDX-License-Identifier: GPL-2.0-or-later
"""Tells a process that is starved of CPU time from one that is hung. rmd uses this for workers, and apphbd for rmd.

Problem. On an overloaded machine, a healthy worker can wait for a CPU longer than its heartbeat deadline. Restarting it
does not help, because its replacement would wait as long.

Rules. The deadline is extended while either of these holds:

* The process spends most of its time waiting for a CPU, for up to MAX_DEADLINES. The kernel reports that time in
  /proc/PID/schedstat (Documentation/scheduler/sched-stats.rst), but only once a wait is over.
* The process wants a CPU and gets one now and then, but has had less CPU time than an idle machine would have given it
  before its deadline. So a step that is short enough on an idle machine is short enough on a busy one.

A stopped or blocked process meets neither, and one in an endless loop uses up its CPU time.
"""

from __future__ import annotations

from msgspec import Struct

from ha.lib.machine import Instant

MAX_DEADLINES = 5
"""A starved process counts as hung if it gets no CPU time for this many of its deadlines."""

MAX_SILENCE_MS = 60_000
"""A process that gets a little CPU time counts as hung after this time, or after MAX_DEADLINES if that is longer."""

CPU_SHARE = 0.8
"""The part of its deadline that a process can count on as CPU time. On an idle machine a spinning one has had more."""


class Usage(Struct, frozen=True):
    """The kernel's scheduling statistics of a process."""

    ran_ms: int
    waited_ms: int
    """The total time for which the process has waited for a CPU. `ran_ms` is its total CPU time."""
    is_runnable: bool
    """The process is running or waiting for a CPU now."""
    is_asleep: bool = False
    """The process is sleeping or stopped, and is not waiting for a disk or a debugger."""
    all_threads_ran_ms: int = 0
    """The CPU time of the whole process, in steps of a clock tick. `ran_ms` counts only the thread of its loop."""


class ReadUsage(Struct, frozen=True):
    """The core's request to read a process's statistics. The outcome is a Usage, or None if they are unavailable."""

    pid: int


class _Silent(Struct):
    """A process that is late."""

    since: Instant
    """The time of its last heartbeat."""
    first_at: Instant
    first: Usage
    """Its first statistics, read at `first_at`."""
    seen_at: Instant
    usage: Usage
    """Its latest statistics, read at `seen_at`."""
    ran_at: Instant
    """When it was last seen to have used CPU time."""
    due: Instant | None = None
    """The end of its extension, once it has one."""

    @classmethod
    def of(cls, since: Instant, usage: Usage, now: Instant) -> _Silent:
        return cls(since, now, usage, now, usage, ran_at=since)

    def was_starved(self, usage: Usage, now: Instant) -> bool:
        """Return True if the process has waited for a CPU during most of the time since `seen_at`."""
        half_ms = (now - self.seen_at) / 2
        is_waiting = usage.is_runnable and usage.ran_ms - self.usage.ran_ms < half_ms
        return is_waiting or usage.waited_ms - self.usage.waited_ms >= half_ms

    def cpu_time_ms(self, usage: Usage, now: Instant) -> float:
        """Estimate the CPU time since the last heartbeat, taking the share before `first_at` to be that after it."""
        ran_ms = max(usage.ran_ms - self.first.ran_ms, usage.all_threads_ran_ms - self.first.all_threads_ran_ms)
        return ran_ms * (now - self.since) / max(1, now - self.first_at)

    def earns_extension(self, usage: Usage, deadline_ms: int, now: Instant) -> bool:
        """Apply both rules to new statistics."""
        if usage.ran_ms > self.usage.ran_ms:
            self.ran_at = now
        was_starved, limit_ms = self.was_starved(usage, now), MAX_DEADLINES * deadline_ms
        if was_starved and now - self.since < limit_ms:
            return True
        return (
            (usage.is_runnable or was_starved)
            and now - self.ran_at < limit_ms
            and now - self.since < max(MAX_SILENCE_MS, limit_ms)
            and self.cpu_time_ms(usage, now) < CPU_SHARE * deadline_ms
        )


class Starvation:
    def __init__(self) -> None:
        self._silent: dict[int, _Silent] = {}

    def late(self, pid: int, silent_ms: int, usage: Usage | None, now: Instant) -> None:
        """Record the statistics of a process that has become late, as the baseline for `excuses`."""
        if usage is not None:
            self._silent[pid] = _Silent.of(now - silent_ms, usage, now)

    def excuses(self, pid: int, usage: Usage | None, deadline_ms: int, now: Instant) -> bool:
        """Return True if a process that has missed its deadline is starved, and extend the deadline by half in that
        case.

        Without a baseline, it is enough that the process is runnable now.
        """
        silent = self._silent.pop(pid, None)
        if usage is None:
            return False
        if not (usage.is_runnable if silent is None else silent.earns_extension(usage, deadline_ms, now)):
            return False
        silent = self._silent[pid] = silent or _Silent.of(now - deadline_ms, usage, now)
        silent.seen_at, silent.usage, silent.due = now, usage, now + deadline_ms // 2
        return True

    def forget(self, pid: int) -> None:
        """Forget a process whose heartbeats have resumed, or that has exited."""
        self._silent.pop(pid, None)

    def due(self) -> Instant | None:
        if not self._silent:
            return None
        return min((silent.due for silent in self._silent.values() if silent.due is not None), default=None)

    def overdue(self, now: Instant) -> dict[int, int]:
        """Return the pids whose extended deadline has passed, each with its time without a heartbeat in ms."""
        return {pid: now - one.since for pid, one in self._silent.items() if one.due is not None and one.due <= now}
