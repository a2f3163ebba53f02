# SPDX-License-Identifier: GPL-2.0-or-later
"""One connection to the system bus, which runs the dialogues of `ha.lrm.core.units` concurrently.

    run(dialogue) ──► step ──► method call ──► reply ──► the dialogue's next step ... ──► on_end(outcome)

Only `close` blocks. A malformed or oversized message closes the connection and fails all running dialogues; the next
dialogue reconnects. Each dialogue has its own timeout, so an unanswered call delays no other operation.

`systemctl daemon-reexec`, which an upgrade of systemd or libc runs, takes systemd off the bus for a moment, and the bus
itself can be restarted. Units and jobs outlast both. So a lost call is no answer, and is repeated until the dialogue's
timeout. Only if systemd has never been seen on the bus does its absence fail a dialogue at once.
"""

from __future__ import annotations

import contextlib
import errno
import itertools
import selectors
import socket
import time
from collections import OrderedDict
from collections.abc import Callable, Generator
from pathlib import Path
from typing import Any, ClassVar, Protocol

from jeepney import DBusAddress, HeaderFields, Message, MessageType, new_method_call
from jeepney.auth import BEGIN, AuthenticationError, Authenticator
from jeepney.low_level import Parser
from msgspec import Struct, field

from ha.lrm.core.unit_steps import (
    ALREADY_SUBSCRIBED,
    MANAGER,
    MANAGER_PATH,
    NO_REPLY,
    NOT_ON_THE_BUS,
    Ask,
    AwaitJob,
    AwaitReload,
    BusFailure,
    EnsureDropIn,
    InvalidReply,
    Pause,
    Refused,
    RemoveDropIn,
    Step,
    WriteDropIn,
)
from ha.lrm.core.unit_traffic import Reloads, may_call
from ha.lrm.core.units import reload
from ha.lrm.io.unit_drop_ins import ensure_drop_in, remove_drop_in, write_drop_in

DESTINATION = "org.freedesktop.systemd1"
BUS = DBusAddress("/org/freedesktop/DBus", bus_name="org.freedesktop.DBus", interface="org.freedesktop.DBus")
SYSTEMD = DBusAddress(MANAGER_PATH, bus_name=DESTINATION, interface=MANAGER)
SIGNALS = tuple(
    f"type='signal',sender='{DESTINATION}',interface='{MANAGER}',member='{member}',path='{MANAGER_PATH}'"
    for member in ("JobRemoved", "Reloading")
)
READ_BYTES = 65_536
MAX_BUFFERED_BYTES = 16_000_000
"""The limit on an incomplete incoming message, and on outgoing data that the bus has not read."""
MAX_REMEMBERED_JOBS = 1_000
MAX_ERROR_TEXT_LENGTH = 300
RELOAD_TIMEOUT_MS = 600_000
"""Only a backstop: each operation that waits for a reload has its own timeout."""
LAST_RELOAD_WAIT_S = 0.5
REPEAT_MS = 250
"""The delay before a lost call is sent again."""
SILENCE_MS = 1_000
"""A timeout is put down to systemd if a call has then been unanswered for this long, or for half of the timeout."""
OVERLOADED = tuple(f"org.freedesktop.DBus.Error.{name}" for name in ("NoMemory", "LimitsExceeded"))


class Unanswered(BusFailure, frozen=True):
    """A failure without an answer of systemd.

    It is a class of this module, because an lrmd of the last release can load this module during an upgrade.
    """

    is_unanswered: ClassVar[bool] = True


Answer = Any
OnEnd = Callable[[Answer | BusFailure], None]


class Watcher(Protocol):
    """The part of the worker's event loop that the connection needs."""

    def watch(self, fd: int, on_readable: Callable[[], None]) -> None: ...

    def unwatch(self, fd: int) -> None: ...

    def watch_writable(self, fd: int, on_writable: Callable[[], None] | None) -> None: ...

    def now(self) -> int: ...

    def call_at(self, deadline: int, call: Callable[[], None]) -> None: ...


class RunningDialogue(Struct, eq=False):
    """A running dialogue."""

    dialogue: Generator[Step, Any, Answer]
    on_end: OnEnd
    turn: int = 0
    """Counts the steps, so that a late reply or timer of one step is not applied to the next."""
    doing: str = "connecting to the bus"
    """Describes the current step, for the exit reason after a failure."""
    awaited_job: str = ""
    call: Ask | None = None
    """The current step, while it is a call that is queued or awaits its reply."""
    asked_at: int | None = None
    """When the current step was first sent, if it is a call."""
    ended: bool = False


class Link(Struct, eq=False):
    """An open connection with its buffers."""

    socket: socket.socket
    authenticator: Authenticator | None
    parser: Parser = field(default_factory=Parser)
    unsent: bytearray = bytearray()
    serials: itertools.count[int] = field(default_factory=lambda: itertools.count(1))
    asked: dict[int, Callable[[Message], None]] = {}
    """The reply handler of each pending call, by serial number."""
    manager: str = ""
    """systemd's unique name on the bus. Signals from other senders are ignored, since any local user can send them."""
    ready: bool = False
    """The bus has assigned this connection a name, so calls may be sent."""


class SystemBus:
    """Runs dialogues with systemd.

    `address` comes from `bus_address`, and `drop_ins` is the drop-in directory.
    """

    def __init__(self, address: str | None, drop_ins: Path, watcher: Watcher, note: Callable[[str, str], None]) -> None:
        self._address = address
        self._drop_ins = drop_ins
        self._watcher = watcher
        self._note = note
        self._link: Link | None = None
        self._dialogues: dict[RunningDialogue, None] = {}
        self._waiting: dict[RunningDialogue, Ask] = {}
        """The calls that wait until the connection is ready and may have another pending reply."""
        self._reloads: Reloads[RunningDialogue] = Reloads()
        self._reload_timer: int | None = None
        self._removed: OrderedDict[str, str] = OrderedDict()
        """The results of systemd jobs that ended before a dialogue waited for them, by job path."""
        self._without_drop_in: set[str] = set()
        self._has_seen_systemd = False
        self._own_reloads = 0
        self.on_foreign_reload: Callable[[], None] = lambda: None
        """Called when a daemon-reload begins that this connection has not requested."""

    def run(
        self, dialogue: Generator[Step, Any, Answer], timeout_ms: int, on_end: OnEnd, *, is_stop: bool = False
    ) -> Callable[[], None]:
        """Start a dialogue, and return a function that aborts it.

        `on_end` is called exactly once, within `timeout_ms`.
        """
        running = RunningDialogue(dialogue, on_end)
        self._dialogues[running] = None
        if is_stop:
            self._reloads.on_stop_begun(running)

        def abort() -> None:
            silent_ms = 0 if running.asked_at is None else self._watcher.now() - running.asked_at
            failure = Unanswered if silent_ms > min(SILENCE_MS, timeout_ms // 2) else BusFailure
            self._end(running, failure(f"timed out while {running.doing}", late=True))

        self._watcher.call_at(self._watcher.now() + timeout_ms, abort)
        self._advance(running, None)
        return abort

    def close(self) -> None:
        """Close the connection, after the reload that changed drop-ins still need. systemd finishes its jobs."""
        self._abandon_dialogues()
        if self._reloads.has_changed_drop_ins:
            self._reload_before_closing()
            self._abandon_dialogues()
        self._reloads = Reloads()
        if self._link is not None:
            self._watcher.unwatch(self._link.socket.fileno())
            self._link.socket.close()
            self._link = None

    # Dialogues -------------------------------------------------------------------------------------------------------

    def _abandon_dialogues(self) -> None:
        for running in self._dialogues:
            running.ended = True
        self._dialogues.clear()
        self._waiting.clear()

    def _advance(self, running: RunningDialogue, answer: object) -> None:
        """Give the dialogue the result of its current step, and execute its next step."""
        running.turn += 1
        running.awaited_job, running.call, running.asked_at = "", None, None
        try:
            if isinstance(answer, Refused):
                step = running.dialogue.throw(answer)
            else:
                step = running.dialogue.send(answer)
        except StopIteration as end:
            return self._end(running, end.value)
        except (Refused, InvalidReply, OSError) as error:
            is_unanswered = isinstance(error, Refused) and error.name in (*NOT_ON_THE_BUS, *OVERLOADED)
            return self._end(running, (Unanswered if is_unanswered else BusFailure)(f"{error}, while {running.doing}"))
        return self._do(running, step)

    def _do(self, running: RunningDialogue, step: Step) -> None:
        match step:
            case Ask():
                running.doing = f"calling systemd's {step.method}"
                running.asked_at = self._watcher.now()
                self._ask(running, step)
            case WriteDropIn(unit):
                try:
                    write_drop_in(self._drop_ins, unit)
                except OSError as error:
                    if error.errno != errno.ENOSPC:
                        return self._end(running, BusFailure(f"cannot write the drop-in of {unit}: {error}"))
                    self._note("warning", f"starting {unit} without its drop-in, so systemd may restart it: {error}")
                self._advance(running, None)
            case EnsureDropIn(unit):
                self._ensure_drop_in(unit)
                self._advance(running, None)
            case RemoveDropIn(unit):
                try:
                    if remove_drop_in(self._drop_ins, unit):
                        self._reloads.on_drop_in_changed(self._watcher.now())
                except OSError as error:
                    self._note("warning", f"{unit} is stopped, but its drop-in cannot be removed: {error}")
                self._advance(running, None)
            case AwaitReload():
                running.doing = "waiting for systemd to reload"
                self._reloads.request(running, self._watcher.now())
                self._schedule_reload()
            case AwaitJob(job, timeout_ms):
                running.doing = f"waiting for systemd's job {job.rpartition('/')[2]} to finish"
                if job in self._removed:
                    return self._advance(running, self._removed.pop(job))
                running.awaited_job = job
                self._later(running, timeout_ms, "")
            case Pause(duration_ms, waiting_for):
                running.doing = f"waiting for {waiting_for}"
                self._later(running, duration_ms, None)
        return None

    def _ensure_drop_in(self, unit: str) -> None:
        """Write the drop-in of a unit that was found running. A failure is logged once, and fails no monitor."""
        try:
            if ensure_drop_in(self._drop_ins, unit):
                self._reloads.on_drop_in_changed(self._watcher.now())
        except OSError as error:
            if unit not in self._without_drop_in:
                self._note("warning", f"cannot write the drop-in of {unit}, so a reboot may stop it early: {error}")
            self._without_drop_in.add(unit)

    def _later(self, running: RunningDialogue, delay_ms: int, answer: object) -> None:
        """Continue the dialogue with `answer` after the delay, unless something else has continued or ended
        it by then.
        """
        turn = running.turn

        def due() -> None:
            if not running.ended and running.turn == turn:
                self._advance(running, answer)

        self._watcher.call_at(self._watcher.now() + delay_ms, due)

    def _end(self, running: RunningDialogue, outcome: Answer | BusFailure) -> None:
        if running.ended:
            return
        running.ended = True
        self._dialogues.pop(running, None)
        self._waiting.pop(running, None)
        self._reloads.release(running, self._watcher.now())
        self._schedule_reload()
        running.dialogue.close()
        running.on_end(outcome)

    # Reloads ---------------------------------------------------------------------------------------------------------

    def _schedule_reload(self) -> None:
        due = self._reloads.due_at()
        if due is not None and due != self._reload_timer:
            self._reload_timer = due
            self._watcher.call_at(due, self._reload_if_due)

    def _reload_if_due(self) -> None:
        due = self._reloads.due_at()
        if due is None or due > self._watcher.now():
            return
        self._reload_timer = None
        served = self._reloads.begin()
        self._own_reloads += 1

        def reloaded(failure: BusFailure | str | None) -> None:
            self._own_reloads -= 1
            if isinstance(failure, str):
                self._note("warning", f"systemd applies changed drop-ins only at its next reload: {failure}")
                failure = None
            if failure is not None and not served:
                self._note("warning", f"systemd may still apply outdated drop-ins: {failure.reason}")
            for running in served:
                self._reloads.release(running, self._watcher.now())
                if failure is not None:
                    self._end(running, failure)
                elif not running.ended:
                    self._advance(running, None)
            self._schedule_reload()

        self.run(reload(), RELOAD_TIMEOUT_MS, reloaded)

    def _reload_before_closing(self) -> None:
        """Send a reload and stay connected briefly, because systemd asks the bus for the caller's identity first."""
        outcomes: list[BusFailure | str | None] = []
        deadline = time.monotonic() + LAST_RELOAD_WAIT_S
        self.run(reload(), RELOAD_TIMEOUT_MS, outcomes.append)
        while not outcomes and (link := self._link) is not None:
            with selectors.DefaultSelector() as selector:
                selector.register(link.socket, selectors.EVENT_READ)
                if (left := deadline - time.monotonic()) <= 0 or not selector.select(left):
                    return
            self._readable(link)

    # Calls -----------------------------------------------------------------------------------------------------------

    def _ask(self, running: RunningDialogue, ask: Ask) -> None:
        running.call = ask
        if self._link is None:
            self._connect(running)
        if self._link is not None:
            self._waiting[running] = ask
            self._send_waiting(self._link)

    def _repeat_call(self, running: RunningDialogue, cause: str) -> None:
        """Send the dialogue's lost call again after a delay, if it is at a call."""
        if (ask := running.call) is None:
            return
        running.call = None
        running.doing = f"repeating the call of systemd's {ask.method}: {cause}"

        def due() -> None:
            if not running.ended:
                self._ask(running, ask)

        self._watcher.call_at(self._watcher.now() + REPEAT_MS, due)

    def _send_waiting(self, link: Link) -> None:
        while self._link is link and link.ready and self._waiting and may_call(len(link.asked)):
            running = next(iter(self._waiting))
            self._send_call(link, running, self._waiting.pop(running))

    def _send_call(self, link: Link, running: RunningDialogue, ask: Ask) -> None:
        turn = running.turn
        address = DBusAddress(ask.path, bus_name=DESTINATION, interface=ask.interface)

        def answered(message: Message) -> None:
            if running.ended or running.turn != turn:
                return None
            if message.header.message_type is MessageType.error:
                refusal = _refusal(message)
                if refusal.name == NO_REPLY:
                    self._has_seen_systemd = True
                if self._has_seen_systemd and refusal.name in (NO_REPLY, *NOT_ON_THE_BUS):
                    return self._repeat_call(running, str(refusal))
                return self._advance(running, refusal)
            self._has_seen_systemd = True
            sender = str(message.header.fields.get(HeaderFields.sender, ""))
            if sender != link.manager:  # systemd has re-executed itself and has a new bus name
                link.manager = sender
                self._call(link, new_method_call(SYSTEMD, "Subscribe"), self._log_subscription_error)
            return self._advance(running, message.body)

        self._call(link, new_method_call(address, ask.method, ask.signature or None, ask.arguments), answered)

    def _call(self, link: Link, message: Message, on_answer: Callable[[Message], None]) -> None:
        serial = next(link.serials)
        link.asked[serial] = on_answer
        self._send(link, message.serialise(serial))

    # The connection --------------------------------------------------------------------------------------------------

    def _connect(self, running: RunningDialogue) -> None:
        if self._address is None:
            return self._end(running, BusFailure("this node has no system bus", absent=True))
        try:
            stream = _open(self._address)
        except OSError as error:
            reason = f"cannot connect to the system bus at {self._address}: {error}"
            if self._has_seen_systemd:
                return self._repeat_call(running, reason)
            return self._end(running, Unanswered(reason))
        self._link = link = Link(stream, Authenticator())
        self._watcher.watch(stream.fileno(), lambda: self._readable(link))
        return self._send(link, link.authenticator.data_to_send() or b"")  # type: ignore[union-attr]

    def _send(self, link: Link, data: bytes) -> None:
        link.unsent += data
        self._flush(link)

    def _flush(self, link: Link) -> None:
        if self._link is not link:
            return None
        try:
            while link.unsent:
                del link.unsent[: link.socket.send(link.unsent)]
        except BlockingIOError:
            if len(link.unsent) > MAX_BUFFERED_BYTES:
                return self._disconnect(link, f"the system bus is not reading; {len(link.unsent)} bytes are queued")
        except OSError as error:
            return self._on_closed(link, f"the system bus closed the connection: {error}")
        return self._watcher.watch_writable(link.socket.fileno(), (lambda: self._flush(link)) if link.unsent else None)

    def _readable(self, link: Link) -> None:
        try:
            data = link.socket.recv(READ_BYTES)
        except BlockingIOError:
            return None
        except OSError as error:
            return self._on_closed(link, f"the system bus closed the connection: {error}")
        if not data:
            return self._on_closed(link, "the system bus closed the connection")
        try:
            messages = self._parse(link, data)
        except Exception as error:  # the parser may raise anything for malformed bytes
            return self._disconnect(
                link, f"invalid D-Bus message from the system bus: {type(error).__name__} {error}"[:200]
            )
        for message in messages:
            if self._link is link:
                self._on_message(link, message)
        return None

    def _parse(self, link: Link, data: bytes) -> list[Message]:
        if link.authenticator is not None:
            link.authenticator.feed(data)
            if link.authenticator.authenticated:
                link.authenticator = None
                self._send(link, BEGIN)
                self._register(link)
            return []
        messages: list[Message] = link.parser.feed(data)
        if max(link.parser.buf.bytes_buffered, link.parser.next_msg_size or 0) > MAX_BUFFERED_BYTES:
            raise AuthenticationError(b"", f"a message of more than {MAX_BUFFERED_BYTES} bytes")
        return messages

    def _register(self, link: Link) -> None:
        """Register with the bus and subscribe to job signals, then send the calls that were waiting."""

        def owned(message: Message) -> None:
            match message.body:
                case (str() as name,) if message.header.message_type is MessageType.method_return:
                    link.manager = name
                case _:
                    self._log_subscription_error(message)

        def named(message: Message) -> None:
            if message.header.message_type is MessageType.error:
                return self._disconnect(link, f"the system bus rejected the connection: {_refusal(message)}")
            self._call(link, new_method_call(BUS, "GetNameOwner", "s", (DESTINATION,)), owned)
            manager = DBusAddress(MANAGER_PATH, bus_name=DESTINATION, interface=MANAGER)
            for rule in SIGNALS:
                self._call(link, new_method_call(BUS, "AddMatch", "s", (rule,)), self._log_subscription_error)
            self._call(link, new_method_call(manager, "Subscribe"), self._log_subscription_error)
            link.ready = True
            return self._send_waiting(link)

        self._call(link, new_method_call(BUS, "Hello"), named)

    def _log_subscription_error(self, message: Message) -> None:
        if message.header.message_type is MessageType.error and _refusal(message).name != ALREADY_SUBSCRIBED:
            self._note("warning", f"cannot subscribe to systemd's job signals; polling instead: {_refusal(message)}")

    def _on_message(self, link: Link, message: Message) -> None:
        fields = message.header.fields
        match message.header.message_type:
            case MessageType.method_return | MessageType.error:
                on_answer = link.asked.pop(fields.get(HeaderFields.reply_serial, 0), None)
                if on_answer is not None:
                    on_answer(message)
                    self._send_waiting(link)
            case MessageType.signal if link.manager and fields.get(HeaderFields.sender) == link.manager:
                member = fields.get(HeaderFields.member)
                if member == "JobRemoved":
                    self._job_removed(message.body)
                elif member == "Reloading" and message.body == (True,) and not self._own_reloads:
                    self.on_foreign_reload()

    def _job_removed(self, body: object) -> None:
        """Pass the result in a JobRemoved signal (id, job, unit, result) to its dialogue, or keep it until one asks."""
        match body:
            case (int(), str() as job, str(), str() as result) if result:
                for running in list(self._dialogues):
                    if running.awaited_job == job:
                        return self._advance(running, result)
                self._removed[job] = result
                if len(self._removed) > MAX_REMEMBERED_JOBS:
                    self._removed.popitem(last=False)
            case _:
                self._note("warning", f"ignoring an invalid JobRemoved signal: {str(body)[:MAX_ERROR_TEXT_LENGTH]}")
        return None

    def _on_closed(self, link: Link, reason: str) -> None:
        """Repeat the pending calls on a new connection, because the bus may be restarting."""
        if not self._has_seen_systemd:
            self._disconnect(link, reason)
        elif self._link is link:
            self._drop(link)
            for running in self._dialogues:
                self._repeat_call(running, reason)

    def _disconnect(self, link: Link, reason: str) -> None:
        """Close a broken connection, and fail all running dialogues with `reason`."""
        if self._link is link:
            self._drop(link)
            for running in list(self._dialogues):
                self._end(running, Unanswered(f"{reason}, while {running.doing}"))

    def _drop(self, link: Link) -> None:
        self._link = None
        self._removed.clear()
        self._waiting.clear()
        self._watcher.unwatch(link.socket.fileno())
        with contextlib.suppress(OSError):
            link.socket.shutdown(socket.SHUT_RDWR)
        link.socket.close()


def _open(address: str) -> socket.socket:
    stream = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM | socket.SOCK_CLOEXEC | socket.SOCK_NONBLOCK)
    try:
        stream.connect(address)
    except OSError:
        stream.close()
        raise
    return stream


def _refusal(message: Message) -> Refused:
    name = str(message.header.fields.get(HeaderFields.error_name, "an error without a name"))
    text = message.body[0] if isinstance(message.body, tuple) and message.body else ""
    return Refused(name, str(text)[:MAX_ERROR_TEXT_LENGTH])
