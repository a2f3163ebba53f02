# SPDX-License-Identifier: GPL-2.0-or-later
"""The main loop of a worker: wait for events, step the core, carry out its effects, send a heartbeat to apphbd.

Rules:

* Only one thread steps the core. I/O threads run only durable writes and the calls of `Loop.in_thread`.
* The main loop itself sends the heartbeat, between external events and when the queue is empty, so a stuck core is
  detected. `long_work` covers steps that are long because they process much data.
* An unexpected exception ends the process with a traceback, and rmd restarts it.
"""

from __future__ import annotations

import contextlib
import os
import signal
import time
from collections.abc import Mapping, Sequence
from typing import Any

from ha.apphbd.io.beats import inherited_line
from ha.apphbd.io.pulse import inherited_page
from ha.ipc.log_limits import Moderation
from ha.lib.machine import (
    Client,
    Effect,
    Event,
    Finished,
    Fired,
    Instant,
    Machine,
    Note,
    Received,
    Started,
    Stopping,
    Wall,
)
from ha.root import Root
from ha.shell.adapters import Adapter
from ha.shell.beats import Beater, BeatTimes
from ha.shell.effects import EffectQueue
from ha.shell.links import Switchboard
from ha.shell.long_work import WORKERS, LongWork
from ha.shell.loop import Loop, boot_time_ms
from ha.shell.recorder import Recorder

SLOW_STEP_MS = 50
"""A step that takes more CPU time is logged with its event. Waiting for a CPU does not count."""

GATHER_MS = 2
"""In a run of messages of one type, the output of this much time is written together, and wakes its receiver once."""

WALL_STEP_MS = 10
"""The core gets a new Wall event when the wall clock has moved by this much against the boot clock."""

WALL_CHECK_MS = 250
"""How often the two clocks are compared."""

MAX_LINES_FOR_PROGRAMS = 200
"""How many log lines below "error" the requests of clients may cause per period, so that none floods the log."""

SUMMARY_MS = 2_000
"""How often the number of suppressed log lines is reported."""

SHUTDOWN_FLUSH_MS = 300
"""How long a stopping worker waits for its last writes, and for the messages behind them."""


class Worker:
    def __init__(
        self, loop: Loop, machine: Machine, adapters: Sequence[Adapter], beat: BeatTimes, settings: Mapping[str, Any]
    ) -> None:
        self._loop = loop
        self._machine = machine
        self._adapters = tuple(adapters)
        self._incarnation = f"{loop.node}-{os.getpid()}-{boot_time_ms():x}-{os.urandom(2).hex()}"
        self._beater = Beater(loop.worker, inherited_line(), beat, inherited_page())
        self._long_work = LongWork(lambda: self._beater.beat_within_step(boot_time_ms()))
        self._recorder = Recorder.if_wanted(loop.worker, loop.node, settings)
        self._board = Switchboard(loop, self._incarnation)
        self._effects = EffectQueue(loop, self._board, self._adapters, self._beater.progress)
        self._programs_lines = Moderation("results of programs' requests", MAX_LINES_FOR_PROGRAMS)
        self._slow_steps = Moderation("slow steps")
        self._wall_ms: int | None = None
        self._wall_at: Instant = 0
        self._summary_at: Instant = 0
        self._stopping = False

    def run(self) -> int:
        """Run until SIGTERM or SIGINT, and return the exit status."""
        previous = {number: signal.signal(number, self._on_signal) for number in (signal.SIGTERM, signal.SIGINT)}
        wakeup = signal.set_wakeup_fd(self._loop.wake_fd, warn_on_full_buffer=False)
        try:
            self._open()
            with self._long_work.ticking() if self._loop.worker in WORKERS else contextlib.nullcontext():
                while not self._stopping:
                    self._run_once()
            self._shut_down()
        finally:
            self._board.flush()  # a failed step must not take the messages of earlier ones with it
            signal.set_wakeup_fd(wakeup)
            for number, handler in previous.items():
                signal.signal(number, handler)
        return 0

    def _open(self) -> None:
        persisted = self._effects.files.load()
        self._loop.record_disk_fault(None)  # if it lasts, this run reports it again
        for adapter in self._adapters:
            adapter.open(self._loop)
        self._loop.events.appendleft(Started(self._incarnation, int.from_bytes(os.urandom(7)), persisted))
        self._check_wall()
        self._board.open()
        # The first heartbeat reports the worker as ready, so its sockets must be open by now.
        self._beater.beat(self._loop.now())

    def _run_once(self) -> None:
        now = self._loop.poll(self._beater.due)
        if self._loop.events:
            self._drain()
            now = self._loop.now()
        self._board.flush()
        self._loop.flush_log()
        self._beat(now)
        if now >= self._wall_at:
            self._wall_at = now + WALL_CHECK_MS
            self._check_wall()
        if now >= self._summary_at:
            self._summary_at = now + SUMMARY_MS
            self._log_suppressed(now)
            self._board.summarize()

    def _beat(self, now: Instant) -> None:
        if now >= self._beater.earliest:
            self._beater.beat(now)
            self._long_work.on_loop_beat()

    def _drain(self) -> None:
        """Step the core until the event queue is empty.

        A heartbeat is sent before each event that was queued at the start, so that each has a whole deadline. Events
        that the core itself causes earn no heartbeat, so a core in an endless cycle of steps is detected.
        """
        events = self._loop.events
        external, flush_at = len(events), 0
        while events:
            event = events.popleft()
            external -= 1
            if isinstance(event, Fired):
                if not self._loop.timers.take_expired(event.timer):
                    continue  # an earlier event in the queue has disarmed or re-armed it
                if self._effects.will_change_timer(event.timer):
                    continue  # likewise, but that effect is waiting behind a Persist
            now = self._loop.now()
            if external >= 0:
                self._beat(now)
            self._beater.progress.deciding(event, len(events))
            cpu_before_ns = time.thread_time_ns()
            effects = self._machine.step(event, now)
            if self._recorder is not None:
                self._recorder.step(now, event, effects)
            ended = self._loop.now()
            took_ms = ended - now
            if took_ms > SLOW_STEP_MS:
                if external >= 0:
                    self._beat(ended)
                if (cpu_ms := (time.thread_time_ns() - cpu_before_ns) // 1_000_000) > SLOW_STEP_MS:
                    self._log_slow_step(event, cpu_ms, ended)
            if isinstance(event, Received) and isinstance(event.sender, Client):
                effects = self._limit_log_lines(effects, now)
            self._effects.submit(effects)
            if ended >= flush_at or not (events and _is_same_kind(event, events[0])):
                self._board.flush()
                flush_at = ended + GATHER_MS

    def _log_slow_step(self, event: Event, cpu_ms: int, now: Instant) -> None:
        self._log_suppressed(now)
        if self._slow_steps.admits(now):
            self._loop.note("warning", f"slow step: {cpu_ms} ms for {describe(event)}")

    def _limit_log_lines(self, effects: list[Effect], now: Instant) -> list[Effect]:
        """Return the effects without the log lines that exceed the rate limit for clients' requests."""
        self._log_suppressed(now)
        return [
            effect
            for effect in effects
            if not isinstance(effect, Note) or effect.level in {"error", "critical"} or self._programs_lines.admits(now)
        ]

    def _log_suppressed(self, now: Instant) -> None:
        for lines in (self._programs_lines, self._slow_steps):
            if left_out := lines.summary(now):
                self._loop.note("warning", left_out)

    def _shut_down(self) -> None:
        self._loop.post(Stopping())
        self._drain()
        self._effects.finish_writing(self._loop.now() + SHUTDOWN_FLUSH_MS)
        for adapter in self._adapters:
            adapter.close()
        self._board.close()
        self._beater.announce_exit()
        self._loop.flush_log()
        self._loop.threads.close()

    def _on_signal(self, number: int, frame: Any) -> None:
        self._stopping = True

    def _check_wall(self) -> None:
        offset = self._loop.wall_offset_ms()
        if self._wall_ms is None or abs(offset - self._wall_ms) >= WALL_STEP_MS:
            self._wall_ms = self._beater.wall_ms = offset
            self._loop.events.append(Wall(offset))


def _is_same_kind(one: Event, other: Event) -> bool:
    return type(one) is Received and type(other) is Received and type(one.message) is type(other.message)


def describe(event: Event) -> str:
    """Return a short description of the event, for the log."""
    match event:
        case Received(sender, message):
            return f"{type(message).__name__} from {sender}"
        case Fired(timer):
            return f"timer {timer}"
        case Finished(operation, outcome):
            return f"{operation} finished with {type(outcome).__name__}"
    return type(event).__name__


def run_worker(
    worker: str,
    machine: Machine,
    *,
    root: Root,
    adapters: Sequence[Adapter] = (),
    beat: BeatTimes | None = None,
    settings: Mapping[str, Any] | None = None,
) -> int:
    """Run the core until SIGTERM, and return the exit status. Any unexpected exception ends the process.

    `settings` are the arguments that the core was built with. A recording (HA_RECORD) stores them for the replay.
    """
    return Worker(Loop(worker, root), machine, adapters, beat or BeatTimes(), settings or {}).run()
