# SPDX-License-Identifier: GPL-2.0-or-later
"""Which silent processes have no processor to run on, and so are not hung: rmd asks it of workers, apphbd of rmd.

On a machine with far too much to do a worker may wait for its turn longer than its deadline. Its successor would wait
as long, and have to begin anew. The kernel says how long a process was ready to run and did not (/proc/PID/schedstat;
Documentation/scheduler/sched-stats.rst), but counts a wait only when it is over.
"""

from __future__ import annotations

from msgspec import Struct

from ha.machine import Instant

MOST = 5
"""A worker is waited for no longer than this many deadlines: something has to happen then."""


class Usage(Struct, frozen=True):
    """What the kernel says of a process: how long in all its life it ran, and waited for a processor, and whether it
    does one of the two now. `is_asleep`: it sleeps or was stopped, and waits for neither a disk nor a debugger."""

    ran_ms: int
    waited_ms: int
    is_runnable: bool
    is_asleep: bool = False


class ReadUsage(Struct, frozen=True):
    """Request of apphbd's core. Ends in a Usage, or None where the kernel does not tell."""

    pid: int


class _Silent(Struct):
    """`usage` is what the kernel said at `seen_at`. Judged again at `due`; None: its deadline has not passed."""

    since: Instant
    seen_at: Instant
    usage: Usage
    due: Instant | None = None

    def was_starved(self, usage: Usage, now: Instant) -> bool:
        """For most of the time since it was seen."""
        half_ms = (now - self.seen_at) / 2
        is_waiting = usage.is_runnable and usage.ran_ms - self.usage.ran_ms < half_ms
        return is_waiting or usage.waited_ms - self.usage.waited_ms >= half_ms


class Starvation:
    def __init__(self) -> None:
        self._silent: dict[int, _Silent] = {}

    def late(self, pid: int, silent_ms: int, usage: Usage | None, now: Instant) -> None:
        """It has been silent for so long; `usage` is None if that is not known."""
        if usage is not None:
            self._silent[pid] = _Silent(now - silent_ms, now, usage)

    def excuses(self, pid: int, usage: Usage | None, deadline_ms: int, now: Instant) -> bool:
        """Past its deadline: whether it merely waited since it was seen last, or, at the first look, may be waiting. If
        so it is to be judged again when it is `due`."""
        silent = self._silent.pop(pid, None)
        since = now - deadline_ms if silent is None else silent.since
        if usage is None or now - since >= MOST * deadline_ms:
            return False
        if not (usage.is_runnable if silent is None else silent.was_starved(usage, now)):
            return False
        self._silent[pid] = _Silent(since, now, usage, now + deadline_ms // 2)
        return True

    def forget(self, pid: int) -> None:
        """It beats again, or has ended."""
        self._silent.pop(pid, None)

    def due(self) -> Instant | None:
        return min((silent.due for silent in self._silent.values() if silent.due is not None), default=None)

    def overdue(self, now: Instant) -> dict[int, int]:
        """Those to be judged again, and how long each has been silent, ms."""
        return {pid: now - one.since for pid, one in self._silent.items() if one.due is not None and one.due <= now}
