# SPDX-License-Identifier: GPL-2.0-or-later
"""Tells a process that waits for the machine from one that is hung. rmd and apphbd use this for each other and workers.

Problem. A healthy process can wait longer than its heartbeat deadline for a CPU, for a disk or for memory. Restarting
it does not help, because its replacement would wait as long.

Rules. A process is *stalled* if one of its threads waits uninterruptibly, or if it has had a major page fault since the
last check. Each check that finds it so starts its deadline again, until the stall timeout has passed since its last
heartbeat. A process with a thread in such a wait could not even exit.

A process is *starved*, and its deadline is extended, while either of these holds:

* The process spends most of its time waiting for a CPU, for up to MAX_DEADLINES. The kernel reports that time in
  /proc/PID/schedstat (Documentation/scheduler/sched-stats.rst), but only once a wait is over.
* The process wants a CPU and gets one now and then, but has had less CPU time than an idle machine would have given it
  before its deadline. So a step that is short enough on an idle machine is short enough on a busy one.

A stopped or deadlocked process is neither, and one in an endless loop uses up its CPU time. Time in which the checks
themselves were held up does not count against a process.
"""

from __future__ import annotations

from msgspec import Struct, field

from ha.lib.machine import Instant

MAX_DEADLINES = 5
"""A starved process counts as hung if it gets no CPU time for this many of its deadlines."""

MAX_SILENCE_MS = 60_000
"""A process that gets a little CPU time counts as hung after this time, or after MAX_DEADLINES if that is longer."""

CPU_SHARE = 0.8
"""The part of its deadline that a process can count on as CPU time. On an idle machine a spinning one has had more."""

CPU_TIME, DISK_OR_MEMORY = "CPU time", "a disk or for memory"
"""What a process can be waiting for, as the log names it."""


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
    is_blocked: bool = False
    """One of its threads waits uninterruptibly now: for a disk, for memory, or in the freezer of cgroup v1."""
    is_stopped: bool = False
    """A signal or a debugger has stopped it."""
    major_faults: int = 0


class ReadUsage(Struct, frozen=True):
    """The core's request to read a process's statistics. The outcome is a Usage, or None if they are unavailable."""

    pid: int


class _Silent(Struct):
    """A process that is late."""

    beat_at: Instant
    """The time of its last heartbeat."""
    since: Instant
    """The time from which its deadline counts."""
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
    stalled_at: Instant | None = None
    """When it was last seen stalled."""
    cause: str = CPU_TIME
    """The reason for its latest extension."""
    logged: set[str] = field(default_factory=set)

    @classmethod
    def of(cls, since: Instant, usage: Usage, now: Instant) -> _Silent:
        return cls(since, since, now, usage, now, usage, ran_at=since)

    def is_stalled(self, usage: Usage) -> bool:
        return usage.is_blocked or (usage.major_faults > self.usage.major_faults and not usage.is_stopped)

    def start_again(self, usage: Usage, now: Instant) -> None:
        """Give a stalled process a whole deadline from now."""
        self.since = self.first_at = self.ran_at = self.stalled_at = now
        self.first = usage

    def is_recovering(self, usage: Usage, deadline_ms: int, now: Instant) -> bool:
        """Return True if the deadline that began with the last stall has not passed. A stop ends it early."""
        is_stopped = usage.is_stopped and not usage.is_blocked
        return self.stalled_at is not None and now - self.stalled_at < deadline_ms and not is_stopped

    def skip_unobserved(self, deadline_ms: int, now: Instant) -> None:
        """Leave out the time by which this check is late. Whatever held it up has probably stalled the process too."""
        late_ms = max(0, now - self.seen_at - deadline_ms)
        self.since, self.first_at, self.ran_at = self.since + late_ms, self.first_at + late_ms, self.ran_at + late_ms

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
        """Apply both rules for a starved process to new statistics."""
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
    """Follows the processes that are late. `stall_timeout_ms` is that of rmd.cf."""

    def __init__(self, stall_timeout_ms: int) -> None:
        self._stall_timeout_ms = stall_timeout_ms
        self._silent: dict[int, _Silent] = {}

    def __contains__(self, pid: int) -> bool:
        return pid in self._silent

    def late(self, pid: int, silent_ms: int, usage: Usage | None, now: Instant) -> None:
        """Record the statistics of a process that has become late, as the baseline for `excuses`."""
        if usage is not None:
            self._silent[pid] = _Silent.of(now - silent_ms, usage, now)

    def excuses(self, pid: int, usage: Usage | None, deadline_ms: int, now: Instant) -> bool:
        """Return True if a process that has missed its deadline is stalled or starved. Check it again after half a
        deadline in that case.

        Without a baseline, it is enough that the process is blocked or runnable now.
        """
        known = self._silent.pop(pid, None)
        if usage is None:
            return False
        silent = known or _Silent.of(now - deadline_ms, usage, now)
        silent.skip_unobserved(deadline_ms, now)
        may_stall = now - silent.beat_at < self._stall_timeout_ms
        if may_stall and silent.is_stalled(usage):
            silent.start_again(usage, now)
        if may_stall and silent.is_recovering(usage, deadline_ms, now):
            silent.cause = DISK_OR_MEMORY
        elif silent.earns_extension(usage, deadline_ms, now) if known else usage.is_runnable:
            silent.cause = CPU_TIME
        else:
            return False
        silent.seen_at, silent.usage, silent.due = now, usage, now + deadline_ms // 2
        self._silent[pid] = silent
        return True

    def take_warning(self, pid: int, now: Instant) -> str:
        """Return the log text for a process that was just excused, or "" if this silence has had one for that cause."""
        silent = self._silent[pid]
        if silent.cause in silent.logged:
            return ""
        silent.logged.add(silent.cause)
        silent_ms = now - silent.beat_at
        return f"no heartbeat for {silent_ms} ms, but it is waiting for {silent.cause}; extending its deadline"

    def forget(self, pid: int) -> None:
        """Forget a process whose heartbeats have resumed, or that has exited."""
        self._silent.pop(pid, None)

    def due(self) -> Instant | None:
        if not self._silent:
            return None
        return min((silent.due for silent in self._silent.values() if silent.due is not None), default=None)

    def overdue(self, now: Instant) -> dict[int, int]:
        """Return the pids whose extended deadline has passed, each with its time without a heartbeat in ms."""
        return {pid: now - one.beat_at for pid, one in self._silent.items() if one.due is not None and one.due <= now}
