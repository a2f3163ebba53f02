# SPDX-License-Identifier: GPL-2.0-or-later
"""Finds out whether a service that stays active without processes has a daemon.

Problem. With RemainAfterExit=yes, which every unit that is generated from an init script has, a service stays active
when its daemon dies. But many such units never have a daemon, and some leave a helper behind for a moment.

Rule. A process counts as the daemon once it has run for DAEMON_AGE_MS. With Type=forking, one that has left the session
of the start command, as daemons do, counts much sooner. If a unit has had a daemon and has no process left, its monitor
is degraded. It does not fail, because a long helper looks the same, and a guess must not restart a healthy service.
"""

from __future__ import annotations

from collections.abc import Generator, Iterable
from typing import Any

from msgspec import Struct

from ha.lrm.core.unit_processes import all_processes
from ha.lrm.core.unit_steps import SERVICE, UNIT, Step, get_property
from ha.lrm.core.units import loaded_path

DAEMON_AGE_MS = 15_000
DETACHED_AGE_MS = 1_000


class Survey(Struct, frozen=True):
    """The processes of an active service with RemainAfterExit=yes."""

    pids: tuple[int, ...]
    launcher: int = 0
    """The pid, and so the session, of the start command of a forking service. Otherwise, or if unknown, 0."""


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
    processes = yield from all_processes(unit, path)
    state = yield from get_property(path, UNIT, "ActiveState", str)
    if state != "active":  # the processes may be those of a reload or a restart
        return state not in ("inactive", "failed")
    if not processes:  # a restart may have ended between the two calls
        return True if (yield from all_processes(unit, path)) else Survey(())
    pids = tuple(each.pid for each in processes)
    if (yield from get_property(path, SERVICE, "Type", str)) != "forking":
        return Survey(pids)
    match (yield from get_property(path, SERVICE, "ExecStart", list)):
        case [(*_, int() as launcher, _, _)]:  # a daemon-reload may reset it to 0
            return Survey(pids, launcher)
        case _:
            return Survey(pids)


def first_daemon(candidates: Iterable[Candidate], launcher: int) -> tuple[Candidate, int] | None:
    """Return the process that counts as the daemon first, and the time until it does, which may be negative."""

    def wait_ms(candidate: Candidate) -> int:
        is_detached = launcher not in (0, candidate.session)
        return (DETACHED_AGE_MS if is_detached else DAEMON_AGE_MS) - candidate.age_ms

    first = min(candidates, key=wait_ms, default=None)
    return None if first is None else (first, wait_ms(first))


def loss_reason(unit: str) -> str:
    """Return the exit reason of the degraded monitor."""
    return (
        f"its daemon has exited, but systemd keeps {unit} active, so the cluster does not recover it "
        f"(run on that node: systemctl restart {unit})"
    )
