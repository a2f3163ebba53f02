# SPDX-License-Identifier: GPL-2.0-or-later
"""The worker's beat: sent by the loop after it has dealt with events, and during long steps by `long_work`.

The first, which reports that the worker is ready, is a datagram to apphbd. Later ones are words in shared memory, for
which nobody wakes up.
"""

from __future__ import annotations

import os
import socket

from msgspec import Struct

from ha.apphbd.io.progress import Progress
from ha.apphbd.io.pulse import Pulse
from ha.apphbd.io.realtime import slow_down
from ha.apphbd.msg import Beat, Goodbye
from ha.ipc import codec
from ha.machine import Instant


class BeatTimes(Struct, frozen=True):
    """How often a worker promises to beat, when it is late, and when it is hung (design section 11: 1 s by default).

    A healthy loop is silent for no longer than the interval, so it may stand still for more than half of its deadline
    before it is taken for hung.
    """

    interval_ms: int = 400
    warntime_ms: int = 700
    deadline_ms: int = 1000

    def __post_init__(self) -> None:
        assert 0 < self.interval_ms < self.warntime_ms <= self.deadline_ms, self


PROFILE_BEATS = {
    "default": BeatTimes(),
    "fast": BeatTimes(interval_ms=120, warntime_ms=210, deadline_ms=300),
    "vm": BeatTimes(),  # a pause of the whole guest stalls apphbd too, which then extends the deadlines
}
"""By ha.cf's `profile`, for workers whose hang must be found as fast as the profile promises."""


RETRY_MS = 20
"""A beat for which the line had no room, because apphbd reads nothing just now, comes again after this, then after
twice as long and so on: two such beats in a row must not look like a worker that hangs."""


class Beater:
    """Without a line (a worker that rmd did not start) nobody is told. `page` is a descriptor; without it every beat is
    a datagram."""

    def __init__(self, worker: str, line: socket.socket | None, times: BeatTimes, page: int | None = None) -> None:
        self.times = times
        self._pulse = None
        if page is not None:
            self._pulse = Pulse(page, times.interval_ms, times.warntime_ms, times.deadline_ms)
        self.progress = Progress(self._pulse.page if self._pulse else None)
        self._is_ready = False
        self._worker = worker
        self._line = line
        self._retry_ms = RETRY_MS
        self.due: Instant = 0
        self.welcome: Instant = 0
        """A loop that is awake from then on beats already, so that it need not wake up for it."""

    def beat(self, now: Instant) -> None:
        # Who wakes up for its beat does so at the same moment as all others of its interval.
        interval_ms = self.times.interval_ms
        self.due = now + interval_ms if now < self.due else (now // interval_ms + 1) * interval_ms
        if self._pulse is not None:
            self._pulse.beat(now)
            if self._is_ready:
                return
        self.welcome = self.due - interval_ms // 4
        taken = self._send(
            Beat(
                module=self._worker,
                pid=os.getpid(),
                interval_ms=interval_ms,
                warntime_ms=self.times.warntime_ms,
                deadline_ms=self.times.deadline_ms,
                at_ms=now,
            )
        )
        if not self._is_ready:
            slow_down()
        if taken:
            self._is_ready = True
            self._retry_ms = RETRY_MS
            if self._pulse is not None:
                self.welcome = 0  # from now on it costs nothing
        else:
            self.due = self.welcome = min(self.due, now + self._retry_ms)
            self._retry_ms *= 2

    def beat_within_step(self, now: Instant) -> None:
        """Write only the word in shared memory, which is safe from any thread."""
        if self._pulse is not None and self._is_ready:
            self._pulse.beat(now)

    def goodbye(self) -> None:
        self._send(Goodbye(module=self._worker, pid=os.getpid()))

    def _send(self, message: Beat | Goodbye) -> bool:
        """False when the line is full."""
        if self._line is None:
            return True
        try:
            self._line.send(codec.encode(message))
        except BlockingIOError:
            return False
        except ConnectionRefusedError:
            return True  # rmd has ended, and with it this worker ends
        return True
