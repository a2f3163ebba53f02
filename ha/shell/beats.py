# SPDX-License-Identifier: GPL-2.0-or-later
"""The heartbeats by which a worker shows apphbd that it is not hung.

The first heartbeat, which also reports the worker as ready, is a datagram. Later ones are timestamps in shared memory,
so they wake no other process.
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
from ha.lib.machine import Instant


class BeatTimes(Struct, frozen=True):
    """The heartbeat interval of a worker, and the silences after which it counts as late and as hung.

    A healthy worker is silent for at most the interval, so it can stall for more than half of its deadline without
    being declared hung.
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
"""The times for each `profile` in ha.cf, for workers whose hang must be detected as fast as that profile requires."""


RETRY_MS = 20
"""The first delay before resending a heartbeat that did not fit into the socket. It doubles with each attempt.

Without retries, two dropped heartbeats in a row would look like a hang.
"""


class Beater:
    """Sends the heartbeats of one worker.

    `line` is the socket to apphbd, or None if rmd did not start the worker. `page` is the descriptor of the shared
    memory; without it, every heartbeat is a datagram.
    """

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
        self.wall_ms = 0
        """The offset of the wall clock, to which wake-ups are aligned."""
        self.due: Instant = 0
        """When the loop must wake up for the next heartbeat."""
        self.earliest: Instant = 0
        """From this time on, a loop that is awake anyway sends the heartbeat early, which saves a wake-up."""

    def beat(self, now: Instant) -> None:
        # Align wake-ups, so that all workers wake up together, and with heartbeat's keepalive.
        interval_ms = self.times.interval_ms
        self.due = now + interval_ms - (0 if now < self.due else (now + self.wall_ms) % interval_ms)
        if self._pulse is not None:
            self._pulse.beat(now)
            if self._is_ready:
                return
        self.earliest = self.due - interval_ms // 4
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
                self.earliest = 0  # a heartbeat in shared memory is cheap enough for every turn
        else:
            self.due = self.earliest = min(self.due, now + self._retry_ms)
            self._retry_ms *= 2

    def beat_within_step(self, now: Instant) -> None:
        """Write only the timestamp in shared memory, which is safe from any thread."""
        if self._pulse is not None and self._is_ready:
            self._pulse.beat(now)

    def announce_exit(self) -> None:
        """Report a clean exit to apphbd."""
        self._send(Goodbye(module=self._worker, pid=os.getpid()))

    def _send(self, message: Beat | Goodbye) -> bool:
        """Send the message to apphbd. Return False if the socket is full."""
        if self._line is None:
            return True
        try:
            self._line.send(codec.encode(message))
        except BlockingIOError:
            return False
        except ConnectionRefusedError:
            return True  # rmd has exited, so this worker is about to exit too
        return True
