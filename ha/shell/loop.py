# SPDX-License-Identifier: GPL-2.0-or-later
"""One worker's loop: wait, gather events, step the machine, carry out its effects, beat.

Rules of this file

* One thread steps the machine. I/O threads only run what Persist and `in_thread` give them.
* Effects are carried out in order; a Persist holds back all later ones, of later steps too, until it is durable.
* The beat is sent by the loop itself, between events that have come and after the queue is drained: a wedged machine
  does not beat. A step that computes on much data does (`long_work`).
* An unforeseen exception ends the process with a trace: rmd starts it again.
"""

from __future__ import annotations

import contextlib
import heapq
import os
import select
import signal
import time
from collections import deque
from collections.abc import Callable, Mapping, Sequence
from functools import partial
from typing import Any

from ha.apphbd.io.beats import inherited_line
from ha.apphbd.io.progress import ACTING, DONE
from ha.apphbd.io.pulse import inherited_page
from ha.heartbeat.msg import Deliver
from ha.ipc import codec, ground
from ha.ipc.journal import Journal
from ha.ipc.moderation import Moderation, Trouble
from ha.log_events import LogEvent
from ha.machine import (
    Arm,
    Client,
    Connected,
    Disarm,
    Effect,
    Event,
    Everyone,
    Execute,
    Fence,
    Finished,
    Fired,
    Instant,
    Keep,
    Level,
    Local,
    Lost,
    Machine,
    Members,
    Message,
    Note,
    Packet,
    Persist,
    Received,
    Remote,
    Reply,
    Send,
    Started,
    Stopping,
    Tickle,
    Wall,
    Wire,
)
from ha.root import Root
from ha.shell import durable
from ha.shell.adapters import Adapter, MediumAdapter
from ha.shell.beats import Beater, BeatTimes
from ha.shell.links import Switchboard
from ha.shell.long_work import WORKERS, LongWork
from ha.shell.recorder import Recorder
from ha.shell.threads import Threads

SLOW_STEP_MS = 50
"""A step of the machine that took longer is logged with its event (design section 3)."""

WALL_STEP_MS = 10
"""The wall clock is told again when it has moved against the boot clock by this much."""

WALL_LOOK_MS = 250
"""How often that is looked at."""

MAX_LINES_FOR_PROGRAMS = 200
"""Notes in a period that the steps for programs' messages may lead to, errors apart: no program can flood the log."""

SUMMARY_MS = 2_000
"""How often the loop looks whether notes were left out that nobody has counted yet."""

ACTS = (Persist, Execute, Fence)
"""Effects that change the world by themselves: what was said before has left by then."""

MAX_SKEW_MS = 1_000
"""Processors may disagree on the time, on a virtual machine that has moved to another host, say."""

IO_THREADS = 4

PERSIST_RETRY_MS = 500
"""After a failed write of durable data. The worker's effects wait meanwhile: nothing unsafe is said."""

LAST_WORDS_MS = 300
"""How long a stopping worker waits for its last Persist and sends to go out."""


def boot_time_ms() -> Instant:
    return time.clock_gettime_ns(time.CLOCK_BOOTTIME) // 1_000_000


class Loop:
    """See the module's text. Adapters use the methods of the section "For adapters"."""

    def __init__(
        self,
        worker: str,
        machine: Machine,
        *,
        root: Root,
        adapters: Sequence[Adapter],
        beat: BeatTimes,
        settings: Mapping[str, Any],
    ) -> None:
        self.worker = worker
        self.root = root
        self.node = root.node_name()
        self.incarnation = f"{self.node}-{os.getpid()}-{boot_time_ms():x}-{os.urandom(2).hex()}"
        self._machine = machine
        self._adapters = tuple(adapters)
        self._by_request: dict[type, Adapter] = {kind: a for a in self._adapters for kind in a.requests}
        self._media = [a for a in self._adapters if isinstance(a, MediumAdapter)]
        self._epoll = select.epoll()
        self._watched: dict[int, int] = {}
        self._readers: dict[int, Callable[[], None]] = {}
        self._writers: dict[int, Callable[[], None]] = {}
        self._events: deque[Event] = deque()
        self._effects: deque[Effect] = deque()
        self._timers: dict[str, Instant] = {}
        self._ringing: set[str] = set()
        self._calls: list[tuple[Instant, int, Callable[[], None] | str]] = []
        self._call_serial = 0
        self._store = durable.Store(root.state(worker))
        self._persisting: Persist | None = None
        self._keeper = durable.Keeper(self, self._store)
        self._persist_trouble = Trouble()
        self._from_threads: deque[Callable[[], None]] = deque()
        self.threads = Threads(f"{worker}-io", IO_THREADS, self.call_threadsafe)
        self._wall_ms: int | None = None
        self._wall_at: Instant = 0
        self._last_now: Instant = 0
        self._summary_at: Instant = 0
        self._stopping = False
        self._journal = Journal(worker, self.node, root)
        self._beater = Beater(worker, inherited_line(), beat, inherited_page())
        self._progress = self._beater.progress
        self._long_work = LongWork(lambda: self._beater.beat_within_step(boot_time_ms()))
        self._recorder = Recorder.if_wanted(worker, self.node, settings)
        self._programs_lines = Moderation("results of programs' requests", MAX_LINES_FOR_PROGRAMS)
        self._board = Switchboard(worker, self.incarnation, root, self)
        self._wake_read, self._wake_write = os.pipe2(os.O_NONBLOCK | os.O_CLOEXEC)

    # For adapters ----------------------------------------------------------------------------------------------------

    def now(self) -> Instant:
        """Never goes back (a clock that did, by more than processors disagree, ends the worker)."""
        now = boot_time_ms()
        assert now > self._last_now - MAX_SKEW_MS, f"CLOCK_BOOTTIME went back from {self._last_now} to {now}"
        self._last_now = max(self._last_now, now)
        return self._last_now

    def wall_offset_ms(self) -> int:
        return time.time_ns() // 1_000_000 - boot_time_ms()

    def post(self, event: Event) -> None:
        """From the loop's own thread."""
        self._events.append(event)

    def post_threadsafe(self, event: Event) -> None:
        self.call_threadsafe(lambda: self._events.append(event))

    def call_threadsafe(self, call: Callable[[], None]) -> None:
        self._from_threads.append(call)
        try:
            os.write(self._wake_write, b"!")
        except BlockingIOError:
            return  # the pipe is full of wake-ups already

    def finish(self, operation: str, outcome: object) -> None:
        self.post(Finished(operation, outcome))

    def in_thread(self, operation: str, call: Callable[..., object], *args: object) -> None:
        """Run `call(*args)` in an I/O thread and post Finished with what it returns, or with the OSError it raises.

        Any other exception is a broken invariant and ends the worker.
        """
        self.threads.run(partial(call, *args), partial(self.finish, operation))

    def watch(self, fd: int, on_readable: Callable[[], None]) -> None:
        self._readers[fd] = on_readable
        self._reselect(fd)

    def watch_writable(self, fd: int, on_writable: Callable[[], None] | None) -> None:
        """None ends the watch."""
        if on_writable is None:
            if self._writers.pop(fd, None) is None:
                return
        else:
            self._writers[fd] = on_writable
        self._reselect(fd)

    def unwatch(self, fd: int) -> None:
        self._readers.pop(fd, None)
        self._writers.pop(fd, None)
        self._reselect(fd)

    def call_at(self, deadline: Instant, call: Callable[[], None]) -> None:
        self._call_serial += 1
        heapq.heappush(self._calls, (deadline, self._call_serial, call))

    def note(self, level: Level, text: str, event: LogEvent | None = None) -> None:
        self._journal.write(level, text, self.now(), event)

    # For the switchboard ---------------------------------------------------------------------------------------------

    def linked(self, peer: Local) -> None:
        self.post(Connected(peer))

    def unlinked(self, peer: Local | Client) -> None:
        self.post(Lost(peer))

    def heard(self, peer: Local | Client, message: Message) -> None:
        if isinstance(message, Deliver) and peer in ground.CARRIERS:
            try:
                body = codec.decode(message.body)
            except codec.CodecError as error:
                self.note("warning", f"dropped a message from {message.from_module} on {message.from_node}: {error}")
                return
            self.post(Received(Remote(message.from_node, message.from_module), body))
        else:
            self.post(Received(peer, message))

    # The life of the worker ------------------------------------------------------------------------------------------

    def run(self) -> int:
        """Until SIGTERM or SIGINT; returns the exit status."""
        previous = {number: signal.signal(number, self._on_signal) for number in (signal.SIGTERM, signal.SIGINT)}
        wakeup = signal.set_wakeup_fd(self._wake_write, warn_on_full_buffer=False)
        try:
            self._open()
            with self._long_work.ticking() if self.worker in WORKERS else contextlib.nullcontext():
                while not self._stopping:
                    self._turn()
            self._say_last_words()
        finally:
            signal.set_wakeup_fd(wakeup)
            for number, handler in previous.items():
                signal.signal(number, handler)
        return 0

    def _open(self) -> None:
        self.watch(self._wake_read, self._woken)
        persisted = durable.load(self.root.state(self.worker))
        for adapter in self._adapters:
            adapter.open(self)
        self._events.appendleft(Started(self.incarnation, int.from_bytes(os.urandom(7)), persisted))
        self._check_wall()
        self._board.open()
        # The first beat says that the worker is ready: its sockets stand.
        self._beater.beat(self.now())

    def _turn(self) -> None:
        for descriptor, ready in self._epoll.poll(self._patience_s()):
            # An error or a hang-up is for both: reading and writing tell what it is.
            if ready & ~select.EPOLLOUT and (reader := self._readers.get(descriptor)):
                reader()
            if ready & ~select.EPOLLIN and (writer := self._writers.get(descriptor)):
                writer()
        # A worker at rest wakes up for its beats alone, and then each call that is spared counts.
        now = self.now()
        if self._calls and self._calls[0][0] <= now:
            self._run_due(now)
        if self._events:
            self._drain()
            now = self.now()
        self._board.flush()
        self._journal.flush()
        self._beat(now)
        if now >= self._wall_at:
            self._wall_at = now + WALL_LOOK_MS
            self._check_wall()
        if now >= self._summary_at:
            self._summary_at = now + SUMMARY_MS
            self._summarize(now)
            self._board.summarize()

    def _beat(self, now: Instant) -> None:
        if now >= self._beater.welcome:
            self._beater.beat(now)
            self._long_work.on_loop_beat()

    def _patience_s(self) -> float:
        if self._events:
            return 0
        now = self.now()
        due = self._beater.due
        while self._calls:
            deadline, _, call = self._calls[0]
            if not isinstance(call, str) or self._timers.get(call) == deadline:
                due = min(due, deadline)
                break
            heapq.heappop(self._calls)  # disarmed, or armed for another moment: nothing to wake up for
        return max(0, due - now) / 1000

    def _run_due(self, now: Instant) -> None:
        while self._calls and self._calls[0][0] <= now:
            deadline, _, call = heapq.heappop(self._calls)
            if not isinstance(call, str):
                call()
            elif self._timers.get(call) == deadline:
                del self._timers[call]
                self._ringing.add(call)
                self._events.append(Fired(call))

    def _drain(self) -> None:
        """What has come, and what it leads to.

        Between the events that have come the worker beats: much to do is no hang. A machine that keeps itself busy has
        no such excuse.
        """
        come = len(self._events)
        while self._events:
            event = self._events.popleft()
            come -= 1
            if isinstance(event, Fired):
                if event.timer not in self._ringing:
                    continue  # disarmed or armed anew by an event of this very turn
                self._ringing.discard(event.timer)
                if any(isinstance(effect, (Arm, Disarm)) and effect.timer == event.timer for effect in self._effects):
                    continue  # the same, but that waits behind a Persist
            now = self.now()
            self._progress.deciding(event, len(self._events))
            effects = self._machine.step(event, now)
            if self._recorder is not None:
                self._recorder.step(now, event, effects)
            ended = self.now()
            took_ms = ended - now
            if come > 0:
                self._beat(ended)
            if took_ms > SLOW_STEP_MS:
                self.note("warning", f"slow step: {took_ms} ms for {describe(event)}")
            if isinstance(event, Received) and isinstance(event.sender, Client):
                effects = self._moderated(effects, now)
            self._effects.extend(effects)
            self._carry_out()

    def _moderated(self, effects: list[Effect], now: Instant) -> list[Effect]:
        """Without the notes that would flood the log."""
        self._summarize(now)
        return [
            effect
            for effect in effects
            if not isinstance(effect, Note) or effect.level in {"error", "critical"} or self._programs_lines.admits(now)
        ]

    def _summarize(self, now: Instant) -> None:
        if left_out := self._programs_lines.summary(now):
            self.note("warning", left_out)

    def _say_last_words(self) -> None:
        self._stopping = False  # so that effects are still carried out
        self.post(Stopping())
        self._drain()
        deadline = self.now() + LAST_WORDS_MS
        while (self._persisting or self._keeper.busy) and self.now() < deadline:
            for descriptor, _ in self._epoll.poll(max(0, deadline - self.now()) / 1000):
                if reader := self._readers.get(descriptor):
                    reader()
        for adapter in self._adapters:
            adapter.close()
        self._board.close()
        self._beater.goodbye()
        self._journal.flush()
        self.threads.close()

    # Effects ---------------------------------------------------------------------------------------------------------

    def _carry_out(self) -> None:
        """In order. What is said between two acts leaves together."""
        self._progress.reached(ACTING, len(self._effects))
        while self._effects and self._persisting is None:
            effect = self._effects.popleft()
            if isinstance(effect, ACTS):
                self._board.flush()
            match effect:
                case Send(to, message):
                    self._send(to, message)
                case Reply(to, message):
                    self._board.to_program(to, message)
                case Arm(timer, deadline):
                    self._ringing.discard(timer)
                    if self._timers.get(timer) != deadline:
                        self._timers[timer] = deadline
                        self._call_serial += 1
                        heapq.heappush(self._calls, (deadline, self._call_serial, timer))
                case Disarm(timer):
                    self._ringing.discard(timer)
                    self._timers.pop(timer, None)
                case Persist():
                    self._persist(effect)
                case Keep():
                    self._keeper.keep(effect)
                case Execute(operation, request) | Fence(operation, request):
                    adapter = self._by_request.get(type(request))
                    assert adapter is not None, f"{self.worker} has no adapter for {type(request).__name__}"
                    adapter.execute(operation, request)
                case Note(level, text, event):
                    self.note(level, text, event)
                case Tickle():
                    raise AssertionError("only apphbd tickles a watchdog")
                case _:
                    raise AssertionError(f"no effect: {effect!r}")
        self._board.flush()
        self._progress.reached(DONE, len(self._effects))

    def _send(self, to: Local | Remote | Everyone | Members | Wire, message: Message) -> None:
        match to:
            case Local(module):
                self._board.to_worker(module, message)
            case Wire():
                assert isinstance(message, Packet), type(message)
                assert self._media, f"{self.worker} has no medium"
                self._media[0].send(to, message)
            case _:
                self._board.to_worker(*ground.envelope(to, message))

    def _persist(self, effect: Persist) -> None:
        self._persisting = effect
        self.threads.run(partial(self._store.save, effect), self._persisted)

    def _persisted(self, outcome: object) -> None:
        assert self._persisting is not None
        if isinstance(outcome, OSError):
            self._persist_failed(outcome)
            return
        if self._persist_trouble.is_over():
            self.note("notice", f"{self.root.state(self.worker) / self._persisting.name} is writable again")
        self._persisting = None
        self._carry_out()

    def _persist_failed(self, error: OSError) -> None:
        assert self._persisting is not None
        effect = self._persisting
        if self._persist_trouble.goes_on(self.now()):
            self.note(
                "critical",
                f"cannot write {self.root.state(self.worker) / effect.name}: {error.strerror}; "
                f"{self.worker} is paused until the write succeeds. Free disk space, or mount the disk writable",
            )
        self.call_at(self.now() + PERSIST_RETRY_MS, lambda: self._persist(effect))

    # Inner things ----------------------------------------------------------------------------------------------------

    def _on_signal(self, number: int, frame: Any) -> None:
        self._stopping = True

    def _woken(self) -> None:
        try:
            os.read(self._wake_read, 4096)
        except BlockingIOError:
            return
        while self._from_threads:
            self._from_threads.popleft()()

    def _reselect(self, fd: int) -> None:
        events = (select.EPOLLIN if fd in self._readers else 0) | (select.EPOLLOUT if fd in self._writers else 0)
        known = self._watched.get(fd, 0)
        if events:
            self._watched[fd] = events
            if not known:
                self._epoll.register(fd, events)
            elif events != known:
                self._epoll.modify(fd, events)
        elif known:
            del self._watched[fd]
            with contextlib.suppress(OSError):  # closed already: then the kernel has forgotten it
                self._epoll.unregister(fd)

    def _check_wall(self) -> None:
        offset = self.wall_offset_ms()
        if self._wall_ms is None or abs(offset - self._wall_ms) >= WALL_STEP_MS:
            self._wall_ms = offset
            self._events.append(Wall(offset))


def describe(event: Event) -> str:
    """An event in a few words, for the log."""
    match event:
        case Received(sender, message):
            return f"{type(message).__name__} from {sender}"
        case Fired(timer):
            return f"timer {timer}"
        case Finished(operation, outcome):
            return f"{operation} finished with {type(outcome).__name__}"
    return type(event).__name__
