# SPDX-License-Identifier: GPL-2.0-or-later
"""Finds out whether a service that stays active without processes has a daemon.

Problem. With RemainAfterExit=yes, which every unit that is generated from an init script has, a service stays active
when its daemon dies. But many such units never have a daemon, and some leave a helper behind for a moment.

Rule. A process counts as the daemon once it has run for DAEMON_AGE_MS. With Type=forking, one that has left the session
of the start command, as daemons do, counts much sooner. If a forking unit has had a daemon and has no process left, its
monitor fails. Any other type promises no daemon, and a long helper looks like one, so its monitor is only degraded.
"""

from __future__ import annotations

from collections.abc import Generator, Iterable
from typing import Any

from msgspec import Struct
from msgspec.structs import replace

from ha.lrm.core.unit_processes import all_processes
from ha.lrm.core.unit_steps import SERVICE, UNIT, Step, get_property
from ha.lrm.core.units import loaded_path
from ha.lrm.model import codes
from ha.lrm.model.execution import AgentResult

DAEMON_AGE_MS = 15_000
DETACHED_AGE_MS = 1_000


class Survey(Struct, frozen=True):
    """The processes of an active service with RemainAfterExit=yes."""

    pids: tuple[int, ...]
    launcher: int = 0
    """The pid, and so the session, of the start command of a forking service. Otherwise, or if unknown, 0."""
    is_forking: bool = False


class Candidate(Struct, frozen=True):
    """A process of the unit."""

    pid: int
    start_ticks: int
    session: int
    age_ms: int


def survey(unit: str) -> Generator[Step, Any, Survey | bool]:
    """Return the service's processes, False if its state shows a daemon's exit anyway, or True to be asked again."""
    path = yield from loaded_path(unit)
    if not path or not (yield from get_property(path, SERVICE, "RemainAfterExit", bool)):
        return False
    is_forking = (yield from get_property(path, SERVICE, "Type", str)) == "forking"
    processes = yield from all_processes(unit, path)
    state = yield from get_property(path, UNIT, "ActiveState", str)
    if state != "active":  # the processes may be those of a reload or a restart
        return state not in ("inactive", "failed")
    if not processes:  # a restart may have ended between the two calls
        return True if (yield from all_processes(unit, path)) else Survey((), is_forking=is_forking)
    pids = tuple(each.pid for each in processes)
    if not is_forking:
        return Survey(pids)
    match (yield from get_property(path, SERVICE, "ExecStart", list)):
        case [(*_, int() as launcher, _, _)]:  # a daemon-reload may reset it to 0
            return Survey(pids, launcher, is_forking=True)
        case _:
            return Survey(pids, is_forking=True)


def first_daemon(candidates: Iterable[Candidate], launcher: int) -> tuple[Candidate, int] | None:
    """Return the process that counts as the daemon first, and the time until it does, which may be negative."""

    def wait_ms(candidate: Candidate) -> int:
        is_detached = launcher not in (0, candidate.session)
        return (DETACHED_AGE_MS if is_detached else DAEMON_AGE_MS) - candidate.age_ms

    first = min(candidates, key=wait_ms, default=None)
    return None if first is None else (first, wait_ms(first))


def after_loss(result: AgentResult, unit: str, *, is_forking: bool) -> AgentResult:
    """Return the result of a successful monitor, for a unit whose daemon is gone."""
    reason = f"its daemon has exited, although systemd keeps {unit} active"
    if is_forking:
        return replace(result, rc=codes.ERR_GENERIC, exit_reason=reason)
    remedy = f"so the cluster does not recover it (run on that node: systemctl restart {unit})"
    return replace(result, rc=codes.DEGRADED, exit_reason=f"{reason}, {remedy}")
