# SPDX-License-Identifier: GPL-2.0-or-later
"""Which line goes where, in what form, and what becomes of those that cannot be written.

Rules of this file

* Each target (log file, debug file, syslog) has one write under way and one queue behind it: what comes meanwhile is
  one batch. A queue has a limit; beyond it new lines are dropped and counted.
* A write that fails loses its lines; they are counted, and the count is written when the target works again.
* logd says what it has to say about itself in its own lines, never in a Note: that would come back to it.
"""

from __future__ import annotations

from collections.abc import Iterable

from msgspec import Struct

from ha.logd.core.evidence import FORGET, Evidence
from ha.logd.model import (
    LEVELS,
    SEVERITY,
    Collected,
    ReopenFiles,
    Settings,
    Target,
    Write,
    json_line,
    syslog_line,
    text_line,
)
from ha.logd.msg import GetEvidence, GetLevels, Levels, Record, Reopen, SetLevel
from ha.machine import (
    Client,
    Connected,
    Effect,
    Event,
    Execute,
    Finished,
    Fired,
    Instant,
    Level,
    Local,
    Lost,
    Outbox,
    Received,
    Remote,
    Started,
    Stopping,
    Wall,
)

MAX_QUEUED_LINES = 20_000
"""Waiting for one target. Beyond: dropped and counted."""

MAX_QUEUED_CHARACTERS = 16 * 1024 * 1024

MAX_BATCH_LINES = 2_000

MAX_MODULES = 200
"""Modules with a level or a count of their own; a name beyond that shares the level of all."""

MAX_COUNT = 2**63 - 1
"""Of dropped lines, whatever a sender claims: a greater number could not be put into a message."""

GATHER_MS = 50
"""After a write, lines below "error" wait so long for others: a recovery says much, and needs the processors."""

RETRY_MS = 1_000
"""After a failed write the target is tried again by the next line, or by this."""


class Outlet(Struct):
    """One target's queue."""

    target: Target
    queue: list[str] = []
    characters: int = 0
    under_way: int = 0
    """Lines of the write that has not finished; 0: none."""
    gathers_until: Instant = 0
    dropped: int = 0
    lost: int = 0
    trouble: str = ""
    """The error of the last write, "" when it worked."""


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
            case Received(sender=Remote() as peer, message=message):
                self._evidence.heard(peer, message)
            case Received(message=Record() as record):
                self._take(record)
            case Received(sender=Client() as program, message=SetLevel() as order):
                self._set_level(order, program)
                self._outbox.reply(program, self._state())
            case Received(sender=Client() as program, message=GetLevels()):
                self._outbox.reply(program, self._state())
            case Received(message=Reopen()):
                self._outbox.emit(Execute("reopen", ReopenFiles()))
            case Received(sender=Client() as program, message=GetEvidence() as request):
                self._evidence.asked(program, request)
            case Finished(operation, Collected() as outcome):
                self._evidence.collected(operation, outcome)
            case Fired(timer) if timer == FORGET:
                self._evidence.forget()
            case Received(sender=Local("heartbeat")):
                pass  # which logd came and went on other nodes: programs repeat what was not answered
            case Finished("reopen"):
                pass
            case Finished(operation, outcome):
                self._written(self._outlet(operation), outcome)
            case Fired(timer):
                self._push(self._outlet(timer))
            case Wall(offset_ms):
                self._offset_ms = offset_ms
            case Started():
                for warning in self._settings.warnings:
                    self._say("warning", warning)
            case Received(sender=sender, message=message):
                self._say("warning", f"ignoring unexpected {type(message).__name__} from {sender}")
            case Stopping():
                self._push_all()
            case Lost(Client() as program):
                self._evidence.hung_up(program)
            case Connected() | Lost():
                pass
        return self._outbox.take()

    # Lines -----------------------------------------------------------------------------------------------------------

    def _take(self, record: Record) -> None:
        if record.dropped:
            self._count(record.module, record.dropped)
            text = f"{record.dropped} lines of {record.module} were dropped: its queue was full"
            self._say("warning", text)
        if LEVELS.index(record.level) >= LEVELS.index(self._levels.get(record.module, self._level)):
            self._route(record)

    def _route(self, record: Record) -> None:
        targets: Iterable[Target] = ("debug",) if record.level == "debug" else ("log", "syslog")
        for target in targets:
            outlet = self._outlets.get(target)
            if outlet is not None:
                self._queue(outlet, self._line(record, target))
                if record.level in ("error", "critical"):
                    outlet.gathers_until = 0
                self._push(outlet)

    def _line(self, record: Record, target: Target) -> str:
        if target == "syslog":
            return syslog_line(record, self._settings.facility)
        return json_line(record) if self._settings.format == "json" else text_line(record)

    def _queue(self, outlet: Outlet, line: str) -> None:
        if len(outlet.queue) >= MAX_QUEUED_LINES or outlet.characters + len(line) > MAX_QUEUED_CHARACTERS:
            outlet.dropped += 1
            return
        outlet.queue.append(line)
        outlet.characters += len(line)

    def _push(self, outlet: Outlet) -> None:
        if outlet.under_way:
            return
        if self._outbox.now < outlet.gathers_until and 0 < len(outlet.queue) < MAX_BATCH_LINES:
            self._outbox.arm_at(outlet.target, outlet.gathers_until)
        else:
            self._write(outlet)

    def _write(self, outlet: Outlet) -> None:
        lines = [*self._confession(outlet), *outlet.queue[:MAX_BATCH_LINES]]
        if not lines:
            return
        del outlet.queue[:MAX_BATCH_LINES]
        outlet.characters = sum(map(len, outlet.queue))
        outlet.under_way, outlet.gathers_until = len(lines), self._outbox.now + GATHER_MS
        self._outbox.disarm(outlet.target)
        self._outbox.emit(Execute(outlet.target, Write(outlet.target, tuple(lines))))

    def _push_all(self) -> None:
        """Last words: behind the write that is under way, whatever its outcome will be."""
        for outlet in self._outlets.values():
            while outlet.queue:
                self._write(outlet)

    def _confession(self, outlet: Outlet) -> list[str]:
        """What is missing in the target, said at the place where it is missing."""
        lines = []
        if outlet.lost:
            text = f"{outlet.lost} lines were lost: {outlet.trouble or 'the target could not be written'}"
            lines.append(self._line(self._own("error", text), outlet.target))
        if outlet.dropped:
            text = f"{outlet.dropped} lines were dropped: they arrived faster than they could be written"
            lines.append(self._line(self._own("warning", text), outlet.target))
            self._count("logd", outlet.dropped)
            outlet.dropped = 0
        return lines

    def _written(self, outlet: Outlet, outcome: object) -> None:
        lines, outlet.under_way = outlet.under_way, 0
        if isinstance(outcome, OSError):
            # The line that told of earlier losses is among the lines, and is told anew.
            outlet.lost += lines - (1 if outlet.lost else 0)
            outlet.trouble = outcome.strerror or type(outcome).__name__
            self._outbox.arm_in(outlet.target, RETRY_MS)
            return
        if outlet.lost:
            self._count("logd", outlet.lost)
            outlet.lost = 0
            outlet.trouble = ""
        self._push(outlet)

    def _outlet(self, name: str) -> Outlet:
        for target, outlet in self._outlets.items():
            if target == name:
                return outlet
        raise AssertionError(f"{name} is no target that was written to")

    # Levels and counts -----------------------------------------------------------------------------------------------

    def _set_level(self, order: SetLevel, program: Client) -> None:
        if not order.module:
            former, self._level = self._level, order.level
            self._levels.clear()
            what = "every module"
        elif order.module in self._levels or len(self._levels) < MAX_MODULES:
            former = self._levels.get(order.module, self._level)
            self._levels[order.module] = order.level
            what = order.module
        else:
            return
        who = f"{program.program}, uid {program.uid}"
        self._say("notice", f"level of {what}: {former} => {order.level} ({who})")

    def _state(self) -> Levels:
        return Levels(levels={"": self._level, **self._levels}, dropped=dict(self._dropped))

    def _count(self, module: str, number: int) -> None:
        if module in self._dropped or len(self._dropped) < MAX_MODULES:
            self._dropped[module] = max(0, min(self._dropped.get(module, 0) + number, MAX_COUNT))

    # logd's own words ------------------------------------------------------------------------------------------------

    def _say(self, level: Level, text: str) -> None:
        self._route(self._own(level, text))

    def _own(self, level: Level, text: str) -> Record:
        assert level in SEVERITY, level
        now = self._outbox.now
        at_ms = now + self._offset_ms
        return Record(at_ms=at_ms, boot_ms=now, module="logd", node=self._node, pid=self._pid, level=level, text=text)
