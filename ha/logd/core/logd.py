# SPDX-License-Identifier: GPL-2.0-or-later
"""Routes log lines to their targets, and accounts for lines that cannot be written.

Rules:

* Each target (log file, debug file, syslog) has at most one write in flight. Lines that arrive meanwhile are queued,
  and form the next batch. When the queue is full, new lines are dropped and counted.
* A failed write loses its lines. Their number is logged when the target works again.
* logd queues its own log lines directly. A Note effect would be sent back to logd.
* A line about a failing disk also goes to the other nodes' logs, because this node's log may be on that disk.
"""

from __future__ import annotations

from collections.abc import Iterable

from msgspec import Struct

from ha.lib.log_events import DiskFailed, DiskRecovered
from ha.lib.machine import (
    Client,
    Connected,
    Effect,
    Event,
    Everyone,
    Execute,
    Finished,
    Fired,
    Instant,
    Level,
    Local,
    Lost,
    Machine,
    Outbox,
    Received,
    Remote,
    Started,
    Stopping,
    Wall,
)
from ha.logd.core.evidence import EXPIRY_TIMER, Evidence
from ha.logd.model import (
    LEVELS,
    Collected,
    ReopenFiles,
    Settings,
    Target,
    Write,
    json_line,
    system_log_line,
    text_line,
)
from ha.logd.msg import GetEvidence, GetLevels, Levels, Record, Reopen, SetLevel

MAX_QUEUED_LINES = 20_000
"""The limit of one target's queue. Further lines are dropped and counted."""

MAX_QUEUED_CHARACTERS = 16 * 1024 * 1024

MAX_BATCH_LINES = 2_000

MAX_MODULES = 200
"""How many modules may have their own level or drop count. Further modules use the default level."""

MAX_COUNT = 2**63 - 1
"""The cap on a count of dropped lines. Senders can claim any number, and a greater one could not be encoded."""

GATHER_MS = 50
"""After a write, lines below "error" are batched for this long. A failover logs much, and needs the CPU itself."""

RETRY_MS = 1_000
"""The delay before a failed target is retried, unless a new line retries it sooner."""

SHARED_EVENTS = (DiskFailed.__struct_config__.tag, DiskRecovered.__struct_config__.tag)


class Outlet(Struct):
    """The queue and the error state of one target."""

    target: Target
    queue: list[str] = []
    characters: int = 0
    in_flight: int = 0
    """The number of lines in the write in flight, or 0 if there is none."""
    gathers_until: Instant = 0
    dropped: int = 0
    lost: int = 0
    trouble: str = ""
    """The error of the last write, or "" if it succeeded."""


class Logd:
    def __init__(self, *, node: str, pid: int, settings: Settings) -> None:
        self._node = node
        self._pid = pid
        self._settings = settings
        self._level: Level = settings.level
        self._levels: dict[str, Level] = {}
        self._dropped: dict[str, int] = {}
        self._offset_ms = 0
        wanted: dict[Target, str] = {
            "log": settings.logfile,
            "debug": settings.debugfile,
            "syslog": settings.facility,
        }
        self._outlets = {target: Outlet(target) for target, place in wanted.items() if place}
        self._outbox = Outbox()
        self._evidence = Evidence(self._outbox)

    def step(self, event: Event, now: Instant) -> list[Effect]:
        self._outbox.begin(now)
        match event:
            case Received(sender=Remote(node, "logd"), message=Record() as record):
                if node != self._node and _is_shared(record):
                    self._log_own(record.level, f"from {node}: {record.text}")
            case Received(sender=Remote() as peer, message=message):
                self._evidence.on_remote_message(peer, message)
            case Received(message=Record() as record):
                self._on_record(record)
            case Received(sender=Client() as program, message=SetLevel() as request):
                self._set_level(request, program)
                self._outbox.reply(program, self._state())
            case Received(sender=Client() as program, message=GetLevels()):
                self._outbox.reply(program, self._state())
            case Received(message=Reopen()):
                self._outbox.emit(Execute("reopen", ReopenFiles()))
            case Received(sender=Client() as program, message=GetEvidence() as request):
                self._evidence.on_client_request(program, request)
            case Finished(operation, Collected() as outcome):
                self._evidence.on_collected(operation, outcome)
            case Fired(timer) if timer == EXPIRY_TIMER:
                self._evidence.expire_archives()
            case Received(sender=Local("heartbeat")):
                pass  # the status of other nodes' logd does not matter: clients repeat unanswered requests
            case Finished("reopen"):
                pass
            case Finished(operation, outcome):
                self._on_written(self._outlet(operation), outcome)
            case Fired(timer):
                self._write_when_due(self._outlet(timer))
            case Wall(offset_ms):
                self._offset_ms = offset_ms
            case Started():
                for warning in self._settings.warnings:
                    self._log_own("warning", warning)
            case Received(sender=sender, message=message):
                self._log_own("warning", f"ignoring unexpected {type(message).__name__} from {sender}")
            case Stopping():
                self._flush_all()
            case Lost(Client() as program):
                self._evidence.on_client_lost(program)
            case Connected() | Lost():
                pass
        return self._outbox.take()

    # Lines -----------------------------------------------------------------------------------------------------------

    def _on_record(self, record: Record) -> None:
        if record.dropped:
            self._count(record.module, record.dropped)
            text = f"{record.dropped} lines of {record.module} were dropped: its queue was full"
            self._log_own("warning", text)
        if LEVELS.index(record.level) >= LEVELS.index(self._levels.get(record.module, self._level)):
            self._route(record)
        if _is_shared(record):
            self._outbox.send(Everyone("logd"), record)

    def _route(self, record: Record) -> None:
        targets: Iterable[Target] = ("debug",) if record.level == "debug" else ("log", "syslog")
        for target in targets:
            outlet = self._outlets.get(target)
            if outlet is not None and (line := self._line(record, target)) is not None:
                self._queue(outlet, line)
                if record.level in ("error", "critical"):
                    outlet.gathers_until = 0
                self._write_when_due(outlet)

    def _line(self, record: Record, target: Target) -> str | None:
        if target == "syslog":
            return system_log_line(record, self._settings)
        return json_line(record) if self._settings.format == "json" else text_line(record)

    def _queue(self, outlet: Outlet, line: str) -> None:
        if len(outlet.queue) >= MAX_QUEUED_LINES or outlet.characters + len(line) > MAX_QUEUED_CHARACTERS:
            outlet.dropped += 1
            return
        outlet.queue.append(line)
        outlet.characters += len(line)

    def _write_when_due(self, outlet: Outlet) -> None:
        """Start the next write, unless one is in flight or lines are still being batched."""
        if outlet.in_flight:
            return
        if self._outbox.now < outlet.gathers_until and 0 < len(outlet.queue) < MAX_BATCH_LINES:
            self._outbox.arm_at(outlet.target, outlet.gathers_until)
        else:
            self._write(outlet)

    def _write(self, outlet: Outlet) -> None:
        lines = [*self._loss_reports(outlet), *outlet.queue[:MAX_BATCH_LINES]]
        if not lines:
            return
        del outlet.queue[:MAX_BATCH_LINES]
        outlet.characters = sum(map(len, outlet.queue))
        outlet.in_flight, outlet.gathers_until = len(lines), self._outbox.now + GATHER_MS
        self._outbox.disarm(outlet.target)
        self._outbox.emit(Execute(outlet.target, Write(outlet.target, tuple(lines))))

    def _flush_all(self) -> None:
        """Write all queued lines at shutdown, without waiting for the write in flight."""
        for outlet in self._outlets.values():
            while outlet.queue:
                self._write(outlet)

    def _loss_reports(self, outlet: Outlet) -> list[str]:
        """Return lines that report how many lines were lost or dropped, to be written where those are missing."""
        lines = []
        if outlet.lost:
            text = f"{outlet.lost} lines were lost: {outlet.trouble or 'the target could not be written'}"
            lines.append(self._line(self._own_record("error", text), outlet.target))
        if outlet.dropped:
            text = f"{outlet.dropped} lines were dropped: they arrived faster than they could be written"
            lines.append(self._line(self._own_record("warning", text), outlet.target))
            self._count("logd", outlet.dropped)
            outlet.dropped = 0
        return [line for line in lines if line is not None]

    def _on_written(self, outlet: Outlet, outcome: object) -> None:
        lines, outlet.in_flight = outlet.in_flight, 0
        if isinstance(outcome, OSError):
            # Do not count the line that reported earlier losses: it will be written again.
            outlet.lost += lines - (1 if outlet.lost else 0)
            outlet.trouble = outcome.strerror or type(outcome).__name__
            self._outbox.arm_in(outlet.target, RETRY_MS)
            return
        if outlet.lost:
            self._count("logd", outlet.lost)
            outlet.lost = 0
            outlet.trouble = ""
        self._write_when_due(outlet)

    def _outlet(self, name: str) -> Outlet:
        for target, outlet in self._outlets.items():
            if target == name:
                return outlet
        raise AssertionError(f"{name} is not a target with a pending write")

    # Levels and counts -----------------------------------------------------------------------------------------------

    def _set_level(self, request: SetLevel, program: Client) -> None:
        if not request.module:
            former, self._level = self._level, request.level
            self._levels.clear()
            what = "every module"
        elif request.module in self._levels or len(self._levels) < MAX_MODULES:
            former = self._levels.get(request.module, self._level)
            self._levels[request.module] = request.level
            what = request.module
        else:
            return
        who = f"{program.program}, uid {program.uid}"
        self._log_own("notice", f"level of {what}: {former} => {request.level} ({who})")

    def _state(self) -> Levels:
        return Levels(levels={"": self._level, **self._levels}, dropped=dict(self._dropped))

    def _count(self, module: str, number: int) -> None:
        if module in self._dropped or len(self._dropped) < MAX_MODULES:
            self._dropped[module] = max(0, min(self._dropped.get(module, 0) + number, MAX_COUNT))

    # logd's own lines ------------------------------------------------------------------------------------------------

    def _log_own(self, level: Level, text: str) -> None:
        self._route(self._own_record(level, text))

    def _own_record(self, level: Level, text: str) -> Record:
        assert level in LEVELS, level
        now = self._outbox.now
        at_ms = now + self._offset_ms
        return Record(at_ms=at_ms, boot_ms=now, module="logd", node=self._node, pid=self._pid, level=level, text=text)


def _is_shared(record: Record) -> bool:
    return record.event is not None and record.event.get("name") in SHARED_EVENTS


def build(*, node: str, pid: int, settings: Settings) -> Machine:
    return Logd(node=node, pid=pid, settings=settings)
