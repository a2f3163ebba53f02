# SPDX-License-Identifier: GPL-2.0-or-later
"""One connection to the system bus, and the dialogues that go on over it.

    run(dialogue) ──► step ──► method call ──► bus ──► answer ──► the dialogue's next step ... ──► on_end(outcome)

Nothing but `close` blocks, and nothing is believed: a message that cannot be parsed, or that is too large, ends the
connection and with it every dialogue that waits on it; the next dialogue connects anew. Each dialogue has a deadline of
its own, so that a manager that never answers costs its caller that long and nobody else anything.
"""

from __future__ import annotations

import contextlib
import itertools
import selectors
import socket
import time
from collections import OrderedDict
from collections.abc import Callable, Generator
from pathlib import Path
from typing import Any, Protocol

from jeepney import DBusAddress, HeaderFields, Message, MessageType, new_method_call
from jeepney.auth import BEGIN, AuthenticationError, Authenticator
from jeepney.low_level import Parser
from msgspec import Struct, field

from ha.lrm.core.unit_steps import (
    MANAGER,
    MANAGER_PATH,
    Ask,
    AwaitJob,
    AwaitReload,
    BusFailure,
    Nonsense,
    Pause,
    Refused,
    RemoveDropIn,
    Step,
    WriteDropIn,
)
from ha.lrm.core.unit_traffic import Reloads, may_call
from ha.lrm.core.units import reload
from ha.lrm.io.systemd.files import remove_drop_in, write_drop_in

DESTINATION = "org.freedesktop.systemd1"
BUS = DBusAddress("/org/freedesktop/DBus", bus_name="org.freedesktop.DBus", interface="org.freedesktop.DBus")
SYSTEMD = DBusAddress(MANAGER_PATH, bus_name=DESTINATION, interface=MANAGER)
JOB_REMOVED = f"type='signal',sender='{DESTINATION}',interface='{MANAGER}',member='JobRemoved',path='{MANAGER_PATH}'"
READ_BYTES = 65_536
MAX_BUFFERED_BYTES = 16_000_000
"""Of a message that has not come whole yet, and of what the bus has not taken yet."""
MAX_REMEMBERED_JOBS = 1_000
MAX_ERROR_TEXT_LENGTH = 300
RELOAD_TIMEOUT_MS = 600_000
"""Only a backstop: each operation that waits for a reload has its own timeout."""
LAST_RELOAD_WAIT_S = 0.5


Answer = Any
OnEnd = Callable[[Answer | BusFailure], None]


class Watcher(Protocol):
    """What is needed of the worker's loop."""

    def watch(self, fd: int, on_readable: Callable[[], None]) -> None: ...

    def unwatch(self, fd: int) -> None: ...

    def watch_writable(self, fd: int, on_writable: Callable[[], None] | None) -> None: ...

    def now(self) -> int: ...

    def call_at(self, deadline: int, call: Callable[[], None]) -> None: ...


class Talk(Struct, eq=False):
    """A dialogue under way. `turn` counts its steps, so that what comes too late for one is not taken for the next."""

    dialogue: Generator[Step, Any, Answer]
    on_end: OnEnd
    turn: int = 0
    doing: str = "connecting to the bus"
    awaited_job: str = ""
    ended: bool = False


class Link(Struct, eq=False):
    """The socket and what is on its way. `ready` once the bus has given us a name."""

    socket: socket.socket
    authenticator: Authenticator | None
    parser: Parser = field(default_factory=Parser)
    unsent: bytearray = bytearray()
    serials: itertools.count[int] = field(default_factory=lambda: itertools.count(1))
    asked: dict[int, Callable[[Message], None]] = {}
    manager: str = ""
    """The unique name of systemd on the bus: signals of others, which any local user may send us, are not believed."""
    ready: bool = False


class SystemBus:
    """`address` as `files.bus_address` gives it; `drop_ins` is the directory for them."""

    def __init__(self, address: str | None, drop_ins: Path, watcher: Watcher, note: Callable[[str, str], None]) -> None:
        self._address = address
        self._drop_ins = drop_ins
        self._watcher = watcher
        self._note = note
        self._link: Link | None = None
        self._talks: dict[Talk, None] = {}
        self._waiting: dict[Talk, Ask] = {}  # until the link is ready and has room for another pending reply
        self._reloads: Reloads[Talk] = Reloads()
        self._reload_timer: int | None = None
        self._removed: OrderedDict[str, str] = OrderedDict()  # job -> result, of jobs that ended

    def run(
        self, dialogue: Generator[Step, Any, Answer], timeout_ms: int, on_end: OnEnd, *, is_stop: bool = False
    ) -> Callable[[], None]:
        """Carry the dialogue out; `on_end` is called exactly once, within `timeout_ms`. Returns what gives it up."""
        talk = Talk(dialogue, on_end)
        self._talks[talk] = None
        if is_stop:
            self._reloads.on_stop_begun(talk)

        def give_up() -> None:
            self._end(talk, BusFailure(f"timed out while {talk.doing}", late=True))

        self._watcher.call_at(self._watcher.now() + timeout_ms, give_up)
        self._go_on(talk, None)
        return give_up

    def close(self) -> None:
        """Close the connection, after the reload that removed drop-ins still need. systemd finishes its jobs."""
        for talk in self._talks:
            talk.ended = True
        self._talks.clear()
        self._waiting.clear()
        if self._reloads.has_removed_drop_ins:
            self._reload_before_closing()
        self._reloads = Reloads()
        if self._link is not None:
            self._watcher.unwatch(self._link.socket.fileno())
            self._link.socket.close()
            self._link = None

    # Dialogues -------------------------------------------------------------------------------------------------------

    def _go_on(self, talk: Talk, answer: object) -> None:
        talk.turn += 1
        talk.awaited_job = ""
        try:
            if isinstance(answer, Refused):
                step = talk.dialogue.throw(answer)
            else:
                step = talk.dialogue.send(answer)
        except StopIteration as end:
            return self._end(talk, end.value)
        except (Refused, Nonsense, OSError) as error:
            return self._end(talk, BusFailure(f"{error}, while {talk.doing}"))
        return self._do(talk, step)

    def _do(self, talk: Talk, step: Step) -> None:
        match step:
            case Ask():
                talk.doing = f"calling systemd's {step.method}"
                self._ask(talk, step)
            case WriteDropIn(unit, text):
                try:
                    write_drop_in(self._drop_ins, unit, text)
                except OSError as error:
                    return self._end(talk, BusFailure(f"cannot write the drop-in of {unit}: {error}"))
                self._go_on(talk, None)
            case RemoveDropIn(unit):
                try:
                    if remove_drop_in(self._drop_ins, unit):
                        self._reloads.on_drop_in_removed(self._watcher.now())
                except OSError as error:
                    self._note("warning", f"{unit} is stopped, but its drop-in cannot be removed: {error}")
                self._go_on(talk, None)
            case AwaitReload():
                talk.doing = "waiting for systemd to reload"
                self._reloads.request(talk, self._watcher.now())
                self._schedule_reload()
            case AwaitJob(job, timeout_ms):
                talk.doing = f"waiting for systemd's job {job.rpartition('/')[2]} to finish"
                if job in self._removed:
                    return self._go_on(talk, self._removed.pop(job))
                talk.awaited_job = job
                self._later(talk, timeout_ms, "")
            case Pause(duration_ms, waiting_for):
                talk.doing = f"waiting for {waiting_for}"
                self._later(talk, duration_ms, None)
        return None

    def _later(self, talk: Talk, delay_ms: int, answer: object) -> None:
        turn = talk.turn

        def due() -> None:
            if not talk.ended and talk.turn == turn:
                self._go_on(talk, answer)

        self._watcher.call_at(self._watcher.now() + delay_ms, due)

    def _end(self, talk: Talk, outcome: Answer | BusFailure) -> None:
        if talk.ended:
            return
        talk.ended = True
        self._talks.pop(talk, None)
        self._waiting.pop(talk, None)
        self._reloads.release(talk, self._watcher.now())
        self._schedule_reload()
        talk.dialogue.close()
        talk.on_end(outcome)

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

        def reloaded(failure: BusFailure | None) -> None:
            if failure is not None and not served:
                self._note("warning", f"systemd may still apply the drop-ins of stopped units: {failure.reason}")
            for talk in served:
                self._reloads.release(talk, self._watcher.now())
                if failure is not None:
                    self._end(talk, failure)
                elif not talk.ended:
                    self._go_on(talk, None)
            self._schedule_reload()

        self.run(reload(), RELOAD_TIMEOUT_MS, reloaded)

    def _reload_before_closing(self) -> None:
        """Send a reload and stay connected briefly: systemd asks the bus who the caller is before it obeys."""
        outcomes: list[BusFailure | None] = []
        deadline = time.monotonic() + LAST_RELOAD_WAIT_S
        self.run(reload(), RELOAD_TIMEOUT_MS, outcomes.append)
        while not outcomes and (link := self._link) is not None:
            with selectors.DefaultSelector() as selector:
                selector.register(link.socket, selectors.EVENT_READ)
                if (left := deadline - time.monotonic()) <= 0 or not selector.select(left):
                    return
            self._readable(link)

    # Calls -----------------------------------------------------------------------------------------------------------

    def _ask(self, talk: Talk, ask: Ask) -> None:
        if self._link is None and not self._connect(talk):
            return
        link = self._link
        if link is None:  # the bus refused us at once, and the talk has ended with all others
            return
        self._waiting[talk] = ask
        self._send_waiting(link)

    def _send_waiting(self, link: Link) -> None:
        while self._link is link and link.ready and self._waiting and may_call(len(link.asked)):
            talk = next(iter(self._waiting))
            self._send_call(link, talk, self._waiting.pop(talk))

    def _send_call(self, link: Link, talk: Talk, ask: Ask) -> None:
        turn = talk.turn
        address = DBusAddress(ask.path, bus_name=DESTINATION, interface=ask.interface)

        def answered(message: Message) -> None:
            if talk.ended or talk.turn != turn:
                return None
            if message.header.message_type is MessageType.error:
                return self._go_on(talk, _refusal(message))
            sender = str(message.header.fields.get(HeaderFields.sender, ""))
            if sender != link.manager:  # systemd has executed itself anew, and has another name on the bus since
                link.manager = sender
                self._call(link, new_method_call(SYSTEMD, "Subscribe"), self._complain)
            return self._go_on(talk, message.body)

        self._call(link, new_method_call(address, ask.method, ask.signature or None, ask.arguments), answered)

    def _call(self, link: Link, message: Message, on_answer: Callable[[Message], None]) -> None:
        serial = next(link.serials)
        link.asked[serial] = on_answer
        self._send(link, message.serialise(serial))

    # The link --------------------------------------------------------------------------------------------------------

    def _connect(self, talk: Talk) -> bool:
        if self._address is None:
            self._end(talk, BusFailure("this node has no system bus", absent=True))
            return False
        stream = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM | socket.SOCK_CLOEXEC | socket.SOCK_NONBLOCK)
        try:
            stream.connect(self._address)
        except OSError as error:
            stream.close()
            self._end(talk, BusFailure(f"cannot connect to the system bus at {self._address}: {error}"))
            return False
        self._link = link = Link(stream, Authenticator())
        self._watcher.watch(stream.fileno(), lambda: self._readable(link))
        self._send(link, link.authenticator.data_to_send() or b"")  # type: ignore[union-attr]
        return self._link is link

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
                return self._lose(link, f"the system bus is not reading; {len(link.unsent)} bytes are queued")
        except OSError as error:
            return self._lose(link, f"the system bus closed the connection: {error}")
        return self._watcher.watch_writable(link.socket.fileno(), (lambda: self._flush(link)) if link.unsent else None)

    def _readable(self, link: Link) -> None:
        try:
            data = link.socket.recv(READ_BYTES)
        except BlockingIOError:
            return None
        except OSError as error:
            return self._lose(link, f"the system bus closed the connection: {error}")
        if not data:
            return self._lose(link, "the system bus closed the connection")
        try:
            messages = self._parse(link, data)
        except Exception as error:  # whatever a parser makes of arbitrary bytes
            return self._lose(link, f"invalid D-Bus message from the system bus: {type(error).__name__} {error}"[:200])
        for message in messages:
            if self._link is link:
                self._heard(link, message)
        return None

    def _parse(self, link: Link, data: bytes) -> list[Message]:
        if link.authenticator is not None:
            link.authenticator.feed(data)
            if link.authenticator.authenticated:
                link.authenticator = None
                self._send(link, BEGIN)
                self._greet(link)
            return []
        messages: list[Message] = link.parser.feed(data)
        if max(link.parser.buf.bytes_buffered, link.parser.next_msg_size or 0) > MAX_BUFFERED_BYTES:
            raise AuthenticationError(b"", f"a message of more than {MAX_BUFFERED_BYTES} bytes")
        return messages

    def _greet(self, link: Link) -> None:
        """Get a name, then hear of jobs that end; only then the calls that waited."""

        def owned(message: Message) -> None:
            match message.body:
                case (str() as name,) if message.header.message_type is MessageType.method_return:
                    link.manager = name
                case _:
                    self._complain(message)

        def named(message: Message) -> None:
            if message.header.message_type is MessageType.error:
                return self._lose(link, f"the system bus rejected the connection: {_refusal(message)}")
            self._call(link, new_method_call(BUS, "GetNameOwner", "s", (DESTINATION,)), owned)
            manager = DBusAddress(MANAGER_PATH, bus_name=DESTINATION, interface=MANAGER)
            self._call(link, new_method_call(BUS, "AddMatch", "s", (JOB_REMOVED,)), self._complain)
            self._call(link, new_method_call(manager, "Subscribe"), self._complain)
            link.ready = True
            return self._send_waiting(link)

        self._call(link, new_method_call(BUS, "Hello"), named)

    def _complain(self, message: Message) -> None:
        if message.header.message_type is MessageType.error:
            self._note("warning", f"cannot subscribe to systemd's job signals; polling instead: {_refusal(message)}")

    def _heard(self, link: Link, message: Message) -> None:
        fields = message.header.fields
        match message.header.message_type:
            case MessageType.method_return | MessageType.error:
                on_answer = link.asked.pop(fields.get(HeaderFields.reply_serial, 0), None)
                if on_answer is not None:
                    on_answer(message)
                    self._send_waiting(link)
            case MessageType.signal if fields.get(HeaderFields.member) == "JobRemoved":
                if link.manager and fields.get(HeaderFields.sender) == link.manager:
                    self._job_removed(message.body)

    def _job_removed(self, body: object) -> None:
        """u id, o job, s unit, s result. A result before its AwaitJob is kept for it."""
        match body:
            case (int(), str() as job, str(), str() as result) if result:
                for talk in list(self._talks):
                    if talk.awaited_job == job:
                        return self._go_on(talk, result)
                self._removed[job] = result
                if len(self._removed) > MAX_REMEMBERED_JOBS:
                    self._removed.popitem(last=False)
            case _:
                self._note("warning", f"ignoring an invalid JobRemoved signal: {str(body)[:MAX_ERROR_TEXT_LENGTH]}")
        return None

    def _lose(self, link: Link, reason: str) -> None:
        """The link is of no use any more: everything that waits on it ends."""
        if self._link is not link:
            return
        self._link = None
        self._removed.clear()
        self._waiting.clear()
        self._watcher.unwatch(link.socket.fileno())
        with contextlib.suppress(OSError):
            link.socket.shutdown(socket.SHUT_RDWR)
        link.socket.close()
        for talk in list(self._talks):
            self._end(talk, BusFailure(f"{reason}, while {talk.doing}"))


def _refusal(message: Message) -> Refused:
    name = str(message.header.fields.get(HeaderFields.error_name, "an error without a name"))
    text = message.body[0] if isinstance(message.body, tuple) and message.body else ""
    return Refused(name, str(text)[:MAX_ERROR_TEXT_LENGTH])
