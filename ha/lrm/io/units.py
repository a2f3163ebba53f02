# SPDX-License-Identifier: GPL-2.0-or-later
"""Runs the operations of systemd resources as dialogues on the system bus, which is opened at first use."""

from __future__ import annotations

import os
from collections.abc import Callable, Generator
from functools import partial
from typing import TYPE_CHECKING, Any

from ha.lrm.core import unit_services
from ha.lrm.core.unit_daemons import survey
from ha.lrm.core.unit_services import Service
from ha.lrm.core.unit_steps import BusFailure, Pause, Step
from ha.lrm.core.units import Dialogue, UnitOutcome, exists, list_units, main_pid
from ha.lrm.io.slow_stops import StopWatch
from ha.lrm.io.unit_daemons import SURVEY_TIMEOUT_MS, UnitDaemons
from ha.lrm.io.unit_endings import OnResult, UnitEndings
from ha.lrm.io.unit_guards import UnitGuards
from ha.lrm.io.unit_permits import Permits
from ha.lrm.model import codes
from ha.lrm.model.execution import AgentResult, AwaitUnitEnd, MetadataRead, RunAgent
from ha.lrm.model.units import UNIT_NAME, unit_metadata, unit_name
from ha.lrm.msg import ExecutionStatus
from ha.root import Root
from ha.shell.loop import Loop

if TYPE_CHECKING:
    from ha.lrm.io.systemd import SystemBus

QUERY_TIMEOUT_MS = 5_000
"""The timeout of the queries that belong to no operation: listing units, and looking one up."""
DROP_INS = "/run/systemd/system"
GUARD_WAIT_MS = 10_000
"""A probe waits this long for the unit's new guard, so that no start by hand can fall between the two."""
GUARD_POLL_MS = 20


class UnitAdapter:
    def __init__(self, root: Root, loop: Loop) -> None:
        self._root = root
        self._loop = loop
        self._bus: SystemBus | None = None
        self._running: dict[str, Callable[[], None]] = {}
        """The function that aborts each running operation, by job id."""
        self._daemons = UnitDaemons(root.run_dir / "units-with-daemon", loop, self._survey)
        self._has_systemd = not root.prefix and os.path.isdir(DROP_INS)
        self._busy: dict[str, str] = {}
        """The unit of each running job that is not a recurring monitor."""
        self._endings = UnitEndings(loop, self._run_dialogue, self._daemons, has_journal=self._has_systemd)
        self._permits = Permits(root, loop.note)
        self.guards = UnitGuards(
            root, loop, self._permits, self._run_dialogue, lambda unit: unit in self._busy.values()
        )

    def close(self) -> None:
        if self._bus is not None:
            self._bus.close()

    def run(self, request: RunAgent, on_end: OnResult) -> None:
        """Run one operation on a unit and its parts, and call `on_end` about when its timeout is over at the latest.

        No job is written to the spool. If lrmd dies, the crmd repeats the request, and every call to systemd is safe to
        repeat.
        """
        job, operation, timeout_ms = request.job, request.operation, request.timeout_ms
        started_ms = self._loop.now()
        try:
            unit = unit_name(request.resource.agent_type)
        except ValueError as error:
            if operation == "stop":  # nothing can run under this name, and a failed stop would fence the node
                return on_end(AgentResult(rc=codes.SUCCESS, status="done"))
            return on_end(AgentResult(rc=codes.ERR_INSTALLED, status="not installed", exit_reason=str(error)))

        service, is_stop, is_recurring = self.guards.service(unit), operation == "stop", request.interval_ms > 0
        dialogue = unit_services.action(operation, service, is_recurring=is_recurring)
        watch = self._watch_stop(service, timeout_ms) if is_stop else None

        def ended(outcome: object) -> None:
            if watch is not None:
                watch.end()
            self._running.pop(job, None)
            self._busy.pop(job, None)
            result = _result(operation, outcome, started_ms, self._loop.now())
            review = partial(self._daemons.review, unit, operation, then=on_end)
            if operation == "start" and (result.status, result.rc) == ("done", codes.ERR_GENERIC):
                self._endings.explain(unit, result, review, since_ms=started_ms)
            elif is_recurring and result.rc == codes.NOT_RUNNING and result.exit_reason:
                self._endings.explain(unit, result, review)
            else:
                review(result)

        self._running[job] = lambda: None
        if operation == "monitor" and not is_recurring:
            dialogue = self._probe(unit, min(GUARD_WAIT_MS, timeout_ms // 2))
        elif not is_recurring:
            self._busy[job] = unit
        abort = self._run_dialogue(dialogue, timeout_ms, ended, is_stop=is_stop)
        if job in self._running:
            self._running[job] = abort
        return None

    def _probe(self, unit: str, wait_ms: int) -> Dialogue:
        deadline = self._loop.now() + wait_ms
        while self.guards.is_awaited(unit) and self._loop.now() < deadline:
            yield Pause(GUARD_POLL_MS, f"the guard of {unit}")
        return (yield from unit_services.action("monitor", self.guards.service(unit)))

    def await_end(self, request: AwaitUnitEnd, on_end: OnResult) -> None:
        """Call `on_end` when the unit no longer runs. It is never called for an init script without a unit."""
        if UNIT_NAME.fullmatch(name := request.resource.agent_type) and not name.startswith("."):
            self._endings.watch(request.job, unit_name(name), request.started_ms, on_end)

    def review_script(
        self, name: str, operation: str, result: AgentResult, then: Callable[[AgentResult], None]
    ) -> None:
        """Call `then` with the result of an init script. Many scripts only pass on the state of their unit."""
        if self._has_systemd and UNIT_NAME.fullmatch(name):
            return self._daemons.review(f"{name.removesuffix('.sh')}.service", operation, result, then)
        return then(result)

    def kill(self, job: str) -> bool:
        """Abort the job and return True if it is a unit operation. Otherwise return False."""
        if self._endings.cancel(job):
            return True
        abort = self._running.get(job)
        if abort is not None:
            abort()
        return abort is not None

    def if_exists(self, agent_type: str, then: Callable[[bool | str], None]) -> None:
        """Call `then` with whether the unit exists (False without a bus), or with an error text if systemd cannot be
        asked.
        """

        def answered(outcome: object) -> None:
            if isinstance(outcome, BusFailure):
                return then(False if outcome.absent else outcome.reason)
            return then(outcome is True)

        try:
            unit = unit_name(agent_type)
        except ValueError:
            return then(False)
        self._system_bus().run(exists(unit), QUERY_TIMEOUT_MS, answered)
        return None

    def main_pid(self, agent_type: str, then: Callable[[int], None]) -> None:
        """Call `then` with the pid of the unit's main process, or with 0 if it has none or systemd does not answer."""
        self._system_bus().run(
            main_pid(unit_name(agent_type)), QUERY_TIMEOUT_MS,
            lambda outcome: then(outcome if isinstance(outcome, int) else 0),
        )  # fmt: skip

    def list_units(self, then: Callable[[tuple[str, ...]], None]) -> None:
        self._system_bus().run(
            list_units(), QUERY_TIMEOUT_MS, lambda outcome: then(outcome if isinstance(outcome, tuple) else ())
        )

    def read_metadata(self, agent_type: str, known: str, then: Callable[[MetadataRead], None]) -> None:
        """Call `then` with generated metadata for the unit.

        It depends only on the name, which serves as its checksum.
        """

        def answered(there: bool | str) -> None:
            if there is not True:
                reason = there if isinstance(there, str) else f"systemd unit {agent_type} not found"
                return then(MetadataRead(rc=codes.ERR_INSTALLED, reason=reason))
            checksum = f"unit {agent_type}"
            if known == checksum:
                return then(MetadataRead(rc=0, checksum=checksum, unchanged=True))
            return then(MetadataRead(rc=0, checksum=checksum, xml=unit_metadata(agent_type)))

        self.if_exists(agent_type, answered)

    def _survey(self, unit: str, then: Callable[[object], None]) -> None:
        self._system_bus().run(survey(unit), SURVEY_TIMEOUT_MS, then)

    def _watch_stop(self, service: Service, timeout_ms: int) -> StopWatch:
        return StopWatch(
            service, timeout_ms, self._run_dialogue, self._root.path(DROP_INS), self._loop, self._loop.note
        )

    def _run_dialogue(
        self,
        dialogue: Generator[Step, Any, Any],
        timeout_ms: int,
        on_end: Callable[[Any], None],
        *,
        is_stop: bool = False,
    ) -> Callable[[], None]:
        return self._system_bus().run(self._permits.serve(dialogue), timeout_ms, on_end, is_stop=is_stop)

    def _system_bus(self) -> SystemBus:
        if self._bus is None:
            # Imported here to keep jeepney out of rmd's preloaded image, and out of an lrmd that has no systemd units.
            from ha.lrm.io.systemd import SystemBus, bus_address

            try:
                address = bus_address(self._root)
            except ValueError as error:
                self._loop.note("error", f"cannot manage systemd units: {error}")
                address = None
            self._bus = SystemBus(address, self._root.path(DROP_INS), self._loop, self._loop.note)  # type: ignore[arg-type]
            self._bus.on_foreign_reload = self.guards.on_foreign_reload
        return self._bus


def _result(operation: str, outcome: object, started_ms: int, now: int) -> AgentResult:
    rc, status, reason = _fate(operation, outcome, now - started_ms)
    is_unanswered = isinstance(outcome, BusFailure) and outcome.is_unanswered
    return AgentResult(
        rc=rc,
        status=status,
        exit_reason=reason,
        started_ms=started_ms,
        exec_ms=now - started_ms,
        is_inconclusive=is_unanswered or (isinstance(outcome, UnitOutcome) and outcome.is_in_transition),
    )


def _fate(operation: str, outcome: object, exec_ms: int) -> tuple[int, ExecutionStatus, str]:
    match outcome:
        case UnitOutcome(rc=codes.ERR_INSTALLED, reason=reason):
            return codes.ERR_INSTALLED, "not installed", reason
        case UnitOutcome(rc, reason):
            return rc, "done", reason
        case BusFailure(reason, late=True):
            return codes.ERR_GENERIC, "timeout", f"{operation} did not finish within {exec_ms} ms: {reason}"
        case BusFailure(reason, absent=True):
            return codes.ERR_INSTALLED, "not installed", reason
        case BusFailure(reason):
            return codes.ERR_GENERIC, "error", reason
        case _:
            raise AssertionError(f"a dialogue ended in {outcome!r}")
