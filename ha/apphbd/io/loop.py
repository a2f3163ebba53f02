# SPDX-License-Identifier: GPL-2.0-or-later
"""apphbd's event loop: reads heartbeats and rmd's messages, runs the core, and carries out its effects.

All pending input is read before a timer fires, so a heartbeat that is waiting in a socket still counts.
"""

from __future__ import annotations

import contextlib
import os
import select
import signal
import socket
import time
from collections import deque
from collections.abc import Callable

from ha.apphbd.io import failure_file
from ha.apphbd.io.applications import ApplicationSocket
from ha.apphbd.io.beats import Beats
from ha.apphbd.io.links import MessageSocket
from ha.apphbd.io.notices import Notices
from ha.apphbd.io.pair_page import PairPage
from ha.apphbd.io.process_groups import kill_groups
from ha.apphbd.io.pulse import TOGETHER_MS, Pulses
from ha.apphbd.io.registrations import RegistrationFile
from ha.apphbd.io.rmd import NotReplaced, Rmd, Takeover, end_and_await
from ha.apphbd.io.stderr import to_stderr
from ha.apphbd.io.usage import usage_of
from ha.apphbd.io.watchdog import Watchdog
from ha.apphbd.model import End, KeepFailure, ReplaceRmd
from ha.apphbd.model.registrations import AwaitEnd, KeepRegistrations, LoadRegistrations
from ha.apphbd.model.starvation import ReadUsage
from ha.apphbd.msg import Beat, ClientEvent, Expect, Gone, Goodbye, Notice, Promised
from ha.ipc.codec import CodecError
from ha.ipc.journal import Journal
from ha.lib.log_events import LogEvent
from ha.lib.machine import (
    Arm,
    Client,
    Disarm,
    Effect,
    Event,
    Execute,
    Finished,
    Fired,
    Instant,
    Level,
    Local,
    Lost,
    Machine,
    Message,
    Note,
    Received,
    Reply,
    Send,
    Started,
    Stopping,
    Tickle,
)
from ha.root import Root

RMD = Local("rmd")

GATHER_MS = 500
"""Heartbeat datagrams are read this often, and before any timer fires. They have timestamps, so they can be batched."""
GATHER_FIRST_MS = 8
"""The shorter interval that applies while a worker is starting, so that its readiness is seen soon."""
START_MS = 10_000
"""The shorter interval applies for at most this long after a worker's start."""
MAX_UNSENT = 2048
"""The most messages queued for rmd; further ones are dropped. Users other than root can fill only half of the queue."""


def boot_time_ms() -> Instant:
    return time.clock_gettime_ns(time.CLOCK_BOOTTIME) // 1_000_000


class Loop:
    def __init__(
        self, machine: Machine, *, root: Root, line: socket.socket | None, rmd: Rmd | None, watchdog: Watchdog | None
    ) -> None:
        self.root = root
        self.node = root.node_name()
        self._machine = machine
        self._rmd = rmd
        self._watchdog = watchdog
        self._timers: dict[str, Instant] = {}
        self._events: deque[Event] = deque()
        self._unsent: deque[Message] = deque()
        self._stopping = False
        self._has_killed = False
        self._journal = Journal("apphbd", self.node, root)
        self._epoll = select.epoll()
        self._watched: set[int] = set()
        self._readers: dict[int, Callable[[], None]] = {}
        self._writers: dict[int, Callable[[], None]] = {}
        incarnation = f"{self.node}-{os.getpid()}-{boot_time_ms():x}"
        self._incarnation = incarnation
        self._beats: Beats | None = None
        self._gather_until: Instant | None = None
        self._starting: dict[int, Instant] = {}
        if line is not None:
            self._beats = Beats(line, self._on_beat, lambda text: self.note("warning", text))
            self.watch(line.fileno(), self._on_beats_readable)
        self._socket = MessageSocket("apphbd", self.node, incarnation, root, self)
        self._applications = ApplicationSocket(root, self)
        self._registrations = RegistrationFile(root, self)
        self._notices = Notices(self)
        self._pulses = Pulses(self._on_beat)
        self._pair_page: PairPage | None = None
        if rmd is not None:
            self.watch(rmd.channel.fileno(), self._read_from_rmd)
            self.watch(rmd.life, self._on_rmd_exit)

    @staticmethod
    def now() -> Instant:
        return boot_time_ms()

    # Callbacks of the sockets ----------------------------------------------------------------------------------------

    def watch(self, descriptor: int, on_readable: Callable[[], None]) -> None:
        self._readers[descriptor] = on_readable
        self._reselect(descriptor)

    def watch_writable(self, descriptor: int, on_writable: Callable[[], None] | None) -> None:
        if on_writable is None:
            self._writers.pop(descriptor, None)
        else:
            self._writers[descriptor] = on_writable
        self._reselect(descriptor)

    def unwatch(self, descriptor: int) -> None:
        self._readers.pop(descriptor, None)
        self._writers.pop(descriptor, None)
        self._reselect(descriptor)

    def heard(self, peer: Local | Client, message: Message) -> None:
        self._pulses.read_all()  # the request may be GetClients, which needs current heartbeats
        self._read_pair_page()
        self._events.append(Received(peer, message))

    def linked(self, peer: Local | Client) -> None:
        """Do nothing, because the core does not track connections."""

    def unlinked(self, peer: Local | Client) -> None:
        if isinstance(peer, Client):
            self._events.append(Lost(peer))

    def finished(self, operation: str, outcome: object) -> None:
        self._events.append(Finished(operation, outcome))

    def note_link(self, text: str) -> None:
        self.note("info", text)

    def note(self, level: Level, text: str, event: LogEvent | None = None) -> None:
        self._journal.write(level, text, boot_time_ms(), event)
        if level not in {"debug", "info"}:
            to_stderr(f"{level}: {text}\n")

    # Start, turn and exit --------------------------------------------------------------------------------------------

    def begin(self) -> None:
        """Install the signal handlers and start the core, which feeds the watchdog for the first time."""
        read, write = os.pipe2(os.O_NONBLOCK | os.O_CLOEXEC)
        signal.signal(signal.SIGTERM, self._on_stop_signal)
        signal.signal(signal.SIGINT, self._on_stop_signal)
        signal.set_wakeup_fd(write, warn_on_full_buffer=False)
        self.watch(read, lambda: self._woken(read))
        self._events.append(Started(self._incarnation, int.from_bytes(os.urandom(7)), {}))
        self._drain()

    def run(self) -> int:
        """Run until SIGTERM and return the exit status. Call `begin` first. Raises Takeover if rmd must be replaced."""
        while not self._stopping:
            self.turn()
        if self._rmd is not None:
            self._read_from_rmd()  # a lease released at the last moment allows stopping the watchdog
        self._events.append(Stopping())
        self._drain()
        self.close()
        return 0

    def close(self) -> None:
        self._socket.close()
        self._applications.close()
        if self._watchdog is not None:
            self._watchdog.close()
        self._journal.flush()
        self._epoll.close()

    def turn(self) -> None:
        """Wait for input or a timer, and handle it."""
        for descriptor, ready in self._epoll.poll(self._pulse_and_idle_time_s()):
            if ready & ~select.EPOLLOUT and (reader := self._readers.get(descriptor)):
                reader()
            if ready & ~select.EPOLLIN and (writer := self._writers.get(descriptor)):
                writer()
        if self._applications.due is not None:
            self._applications.resume()
        self._send_to_rmd()
        self._drain()
        now = boot_time_ms()  # taken before the reads below, so they cover every deadline that fires
        is_due = bool(self._timers) and min(self._timers.values()) <= now
        self._read_pair_page()
        if is_due:
            self._pulses.read(now + TOGETHER_MS)
        if self._gather_until is not None and (is_due or now >= self._gather_until):
            self._read_queued_beats()
        if self._notices.due is not None and (is_due or now >= self._notices.due):
            self._notices.read_paused()
        self._drain()
        if is_due:
            for _, timer in sorted((deadline, timer) for timer, deadline in self._timers.items() if deadline <= now):
                del self._timers[timer]
                self._events.append(Fired(timer))
                self._drain()
        self._journal.flush()

    def _on_beats_readable(self) -> None:
        assert self._beats is not None
        self._beats.readable()
        self.unwatch(self._beats.fileno())
        self._gather_until = boot_time_ms() + (GATHER_FIRST_MS if self._is_one_starting() else GATHER_MS)

    def _read_queued_beats(self) -> None:
        """Read the heartbeats that have queued up since the last batch."""
        assert self._beats is not None
        self._beats.readable()
        if self._is_one_starting():
            self._gather_until = None
            self.watch(self._beats.fileno(), self._on_beats_readable)
        else:
            self._gather_until = boot_time_ms() + GATHER_MS

    def _is_one_starting(self) -> bool:
        now = boot_time_ms()
        return any(now < until for until in self._starting.values())

    def _pulse_and_idle_time_s(self) -> float | None:
        """Write apphbd's own heartbeat, and return how long the loop may sleep."""
        now, moments = boot_time_ms(), list(self._timers.values())
        if self._pair_page is not None:
            moments.append(self._pair_page.pulse(now))
        if self._gather_until is not None:
            moments.append(self._gather_until)
        if self._notices.due is not None:
            moments.append(self._notices.due)
        if self._applications.due is not None:
            moments.append(self._applications.due)
        if not moments:
            return None
        return max(0, min(moments) - now) / 1000

    def _drain(self) -> None:
        while self._events:
            event = self._events.popleft()
            of_program = isinstance(event, Received) and isinstance(event.sender, Client)
            for effect in self._machine.step(event, boot_time_ms()):
                if of_program and isinstance(effect, Note) and effect.level != "critical":
                    self._socket.complain(effect.text)
                else:
                    self._carry_out(effect)

    def _carry_out(self, effect: Effect) -> None:
        match effect:
            case Arm(timer, deadline):
                self._timers[timer] = deadline
            case Disarm(timer):
                self._timers.pop(timer, None)
            case Send(Local("rmd"), message):
                self._to_rmd(message)
            case Reply(to, message):
                if not self._applications.send(to, message):
                    self._socket.send(to, message)
            case Tickle():
                self._feed_watchdog()
            case Note(level, text, event):
                self.note(level, text, event)
            case Execute(operation, LoadRegistrations()):
                self.finished(operation, self._registrations.load())
            case Execute(operation, ReadUsage(pid)):
                usage = usage_of(pid)
                self._read_from_rmd()  # rmd may have just sent a heartbeat and gone back to sleep
                self._read_pair_page()
                self.finished(operation, usage)
            case Execute(request=KeepRegistrations(registrations)):
                self._registrations.keep(registrations)
            case Execute(request=KeepFailure(failure)):
                self._keep_failure(failure)
            case Execute(operation, AwaitEnd() as request):
                self._registrations.await_end(operation, request)
            case Execute(operation, ReplaceRmd() as request):
                self._replace_rmd(operation, request)
            case Execute(request=End(programs)):
                kill_groups(programs)
                self._stopping = True
                self._watchdog = None
            case _:
                raise AssertionError(f"not an effect of apphbd: {effect!r}")

    def _to_rmd(self, message: Message) -> None:
        """Send a message to rmd, or queue it for a later turn. It must not be lost, because a hang is reported only
        once.
        """
        is_foreign = isinstance(message, Promised) or (isinstance(message, ClientEvent) and message.uid > 0)
        if len(self._unsent) < (MAX_UNSENT // 2 if is_foreign else MAX_UNSENT):
            self._unsent.append(message)
        else:
            self._socket.complain(f"dropping {type(message).__name__}: rmd is not reading its messages")
        self._send_to_rmd()

    def _send_to_rmd(self) -> None:
        while self._unsent and self._rmd is not None and self._rmd.send(self._unsent[0]):
            self._unsent.popleft()

    def _keep_failure(self, failure: ClientEvent) -> None:
        try:
            failure_file.keep(self.root, failure)
        except OSError as error:
            self.note(
                "error",
                f"cannot record that this node must be reset, so a restart of apphbd would cancel the reset: {error}",
            )

    def _feed_watchdog(self) -> None:
        assert self._watchdog is not None
        try:
            self._watchdog.feed()
        except OSError as error:
            # The watchdog will reset the node, and apphbd can only log that.
            self.note(
                "critical",
                f"cannot feed watchdog {self._watchdog.device}: {error.strerror}; it will reset this machine",
            )

    def _replace_rmd(self, operation: str, request: ReplaceRmd) -> None:
        try:
            end_and_await(request, again=self._has_killed)
        except (NotReplaced, OSError) as error:
            self._has_killed |= isinstance(error, NotReplaced)
            self._events.append(Finished(operation, str(error)))
            return
        # The watchdog keeps running. Unless the new rmd's apphbd feeds it in time, it resets the node.
        raise Takeover(request.reason, request.short_lives)

    # What arrives ----------------------------------------------------------------------------------------------------

    def _follow_starts(self, message: Message) -> None:
        """Track which workers are starting, from rmd's Expect and Gone messages."""
        if isinstance(message, Gone):
            self._starting.pop(message.pid, None)
            self._pulses.gone(message)
        elif isinstance(message, Expect):
            now = boot_time_ms()
            self._starting[message.pid] = now + START_MS
            if self._gather_until is not None:
                self._gather_until = now  # watch the heartbeat socket from this turn on

    def _on_beat(self, beat: Beat | Goodbye) -> None:
        self._starting.pop(beat.pid, None)
        self._events.append(Received(Local(beat.module), beat))

    def noticed(self, notice: Notice) -> None:
        self._events.append(Received(Local(notice.module), notice))

    def _read_from_rmd(self) -> None:
        assert self._rmd is not None
        try:
            while (received := self._rmd.receive()) is not None:
                message, descriptor = received
                self._follow_starts(message)
                if isinstance(message, Beat):
                    self._on_rmd_beat(message, descriptor)
                    continue
                self._events.append(Received(RMD, message))
                if isinstance(message, Expect) and descriptor is not None:
                    self._pulses.on_expect(message, descriptor)
                else:
                    self._notices.on_rmd_message(message, descriptor)
        except EOFError:
            # rmd is exiting, which its pidfd will report.
            self.unwatch(self._rmd.channel.fileno())
        except CodecError as error:
            self.note("error", f"invalid message from rmd: {error}")

    def _on_rmd_beat(self, beat: Beat, page: int | None) -> None:
        if page is not None:
            self._pair_page = PairPage(beat, page)
        elif self._pair_page is not None:
            self._pair_page.latest_message = beat
        self._pulses.read(boot_time_ms() + beat.interval_ms)  # first, because `beat` postpones the `clients` timer
        self._events.append(Received(RMD, beat))

    def _read_pair_page(self) -> None:
        if self._pair_page is not None and (beat := self._pair_page.new_beat_of_rmd()) is not None:
            self._events.append(Received(RMD, beat))

    def _on_rmd_exit(self) -> None:
        assert self._rmd is not None
        self.unwatch(self._rmd.life)
        self._read_from_rmd()  # its last messages, such as ShuttingDown
        self._events.append(Lost(RMD))

    def _on_stop_signal(self, number: int, frame: object) -> None:
        self._stopping = True

    @staticmethod
    def _woken(descriptor: int) -> None:
        os.read(descriptor, 4096)

    def _reselect(self, descriptor: int) -> None:
        wanted = (select.EPOLLIN if descriptor in self._readers else 0) | (
            select.EPOLLOUT if descriptor in self._writers else 0
        )
        if wanted and descriptor in self._watched:
            self._epoll.modify(descriptor, wanted)
        elif wanted:
            self._epoll.register(descriptor, wanted)
            self._watched.add(descriptor)
        elif descriptor in self._watched:
            self._watched.remove(descriptor)
            with contextlib.suppress(OSError):  # the kernel has already removed a closed descriptor
                self._epoll.unregister(descriptor)
