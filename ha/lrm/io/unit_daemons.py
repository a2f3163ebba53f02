# SPDX-License-Identifier: GPL-2.0-or-later
"""Follows the daemons of the services that stay active without one. `ha.lrm.core.unit_daemons` has the rule.

systemd is asked after a start, until a daemon is known or ruled out, and when the known process has gone. Otherwise a
monitor costs no further call. An empty file under /run records that a unit has had a daemon, for the next lrmd.
"""

from __future__ import annotations

import os
import time
from collections.abc import Callable, Iterator
from pathlib import Path

from msgspec import Struct

from ha.lib import proc
from ha.lrm.core.unit_daemons import Candidate, Survey, after_loss, first_daemon
from ha.lrm.model import codes
from ha.lrm.model.execution import AgentResult
from ha.shell.loop import Loop

SURVEY_TIMEOUT_MS = 2_000
"""A monitor's result waits this long at most, which is less than lrmd's margin for a job that is overdue."""
MIN_WAIT_MS = 100
AskSystemd = Callable[[str, Callable[[object], None]], None]
"""Runs the dialogue `survey` for a unit, and passes on its outcome or failure."""


class _Service(Struct, eq=False):
    """What is known about one service since its start."""

    has_had_daemon: bool
    daemon: Candidate | None = None
    is_lost: bool = False
    is_forking: bool = False
    is_exempt: bool = False
    """The service has no daemon, or systemd notices its exit."""
    launcher: int = 0
    has_timer: bool = False


class UnitDaemons:
    def __init__(self, marks: Path, loop: Loop, ask: AskSystemd) -> None:
        self._marks = marks
        self._loop = loop
        self._ask = ask
        self._services: dict[str, _Service] = {}

    def review(self, unit: str, operation: str, result: AgentResult, then: Callable[[AgentResult], None]) -> None:
        """Call `then` with the operation's result, which `after_loss` changes for a monitor if the daemon is gone."""
        is_monitor = operation in ("monitor", "status")
        if result.status != "done" or not unit.endswith(".service"):
            return then(result)
        if operation in ("start", "stop", "restart") or (is_monitor and result.rc == codes.NOT_RUNNING):
            self._forget(unit)
        if result.rc != codes.SUCCESS or not (is_monitor or operation in ("start", "restart")):
            return then(result)
        if unit not in self._services:
            self._services[unit] = _Service(has_had_daemon=os.path.exists(self._marks / unit))
        service = self._services[unit]
        if service.is_exempt or (service.daemon is not None and _is_alive(service.daemon)):
            return then(result)
        if not service.has_had_daemon:  # the answer cannot change this result
            self._survey(unit, service)
            return then(result)

        def conclude() -> None:
            then(after_loss(result, unit, is_forking=service.is_forking) if service.is_lost else result)

        return self._survey(unit, service, conclude)

    def _survey(self, unit: str, service: _Service, then: Callable[[], None] = lambda: None) -> None:
        """Update the service from systemd's answer. Without an answer, the next monitor asks again."""

        def answered(outcome: object) -> None:
            if outcome is False:
                service.is_exempt, service.is_lost = not service.has_had_daemon, False
            elif isinstance(outcome, Survey) and self._services.get(unit) is service:
                self._on_survey(unit, service, outcome)
            then()

        self._ask(unit, answered)

    def _on_survey(self, unit: str, service: _Service, survey: Survey) -> None:
        service.launcher, service.is_forking = survey.launcher or service.launcher, survey.is_forking
        service.is_lost = service.has_had_daemon and not survey.pids
        service.is_exempt = not (service.has_had_daemon or survey.pids)
        if (first := first_daemon(_candidates(survey.pids), service.launcher)) is None:
            return
        candidate, wait_ms = first
        if wait_ms <= 0:
            service.daemon = candidate
            if not service.has_had_daemon:
                service.has_had_daemon = True
                self._mark(unit)
        elif not (service.has_had_daemon or service.has_timer):  # the next monitor may be minutes away
            service.has_timer = True
            self._loop.call_at(self._loop.now() + max(wait_ms, MIN_WAIT_MS), lambda: self._on_timer(unit, service))

    def _on_timer(self, unit: str, service: _Service) -> None:
        service.has_timer = False
        if self._services.get(unit) is service:
            self._survey(unit, service)

    def _mark(self, unit: str) -> None:
        try:
            self._marks.mkdir(parents=True, exist_ok=True)
            (self._marks / unit).touch()
        except OSError as error:
            self._loop.note("warning", f"a restarted lrmd may not know that {unit} has had a daemon: {error}")

    def _forget(self, unit: str) -> None:
        self._services.pop(unit, None)
        try:
            (self._marks / unit).unlink(missing_ok=True)
        except OSError as error:
            self._loop.note("warning", f"cannot remove the record that {unit} has had a daemon: {error}")


def _stat(pid: int) -> proc.Stat | None:
    """Return the state of a process, or None if it has exited or cannot be read."""
    try:
        stat = proc.Process(pid).stat()
    except OSError:
        return None
    return None if stat.has_exited else stat


def _is_alive(daemon: Candidate) -> bool:
    stat = _stat(daemon.pid)
    return stat is not None and stat.start_ticks == daemon.start_ticks


def _candidates(pids: tuple[int, ...]) -> Iterator[Candidate]:
    since_boot_s, ticks_per_s = time.clock_gettime(time.CLOCK_BOOTTIME), os.sysconf("SC_CLK_TCK")
    for pid in pids:
        if (stat := _stat(pid)) is not None:
            age_ms = int((since_boot_s - stat.start_ticks / ticks_per_s) * 1000)
            yield Candidate(pid, stat.start_ticks, stat.session, age_ms)
