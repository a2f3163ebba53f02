# SPDX-License-Identifier: GPL-2.0-or-later
"""Runs a systemd job for a unit, also while systemd is stopping the cluster node.

Problem. A resource's unit is ordered before the node's own, so that a reboot does not stop it behind the cluster's
back. While the node's unit has a stop job, systemd therefore holds back every job of the resource, and the node waits
for that job. Removing our drop-in is not enough: Pacemaker's has the same ordering, and at a reboot a socket or a mount
also waits for the node through sockets.target or local-fs.target.

Rule. A job is always queued in the ordinary way, so that systemd adds the jobs of related units. While the node's unit
has a stop job, the job is then released from systemd's ordering as soon as it would have run at any other time. A
request with the mode ignore-dependencies does that: systemd merges it into the queued job. The jobs of other resources
stay held until the cluster stops them.
"""

from __future__ import annotations

import itertools
from collections.abc import Generator
from typing import Any

from msgspec import Struct

from ha.lrm.core.unit_steps import (
    JOB,
    NO_SUCH_JOB,
    UNIT,
    UNKNOWN_METHOD,
    UNKNOWN_PROPERTY,
    Ask,
    AwaitJob,
    InvalidReply,
    Refused,
    Step,
    get_property,
    object_path,
    single_value,
)
from ha.lrm.model.units import NODE_UNITS

JOB_POLL_MS = 250
"""How often a job that has not ended is checked for being held. The node's unit can get its stop job at any time."""
POLLS_PER_STATE_CHECK = 8
"""After this many polls the unit is read: the end of a job is not signalled while systemd or we are off the bus."""
STOPPING_JOB_TYPES = ("stop", "restart")
STOP_PROPAGATION = ("RequiredBy", "RequisiteOf", "BoundBy", "ConsistsOf", "PropagatesStopTo")
"""The properties of a unit that list the units that systemd stops together with it."""
ONLY_BY_DEPENDENCY = "org.freedesktop.systemd1.OnlyByDependency"


class Job(Struct, frozen=True):
    id: int
    unit: str
    unit_path: str


def run_job(method: str, unit: str, path: str, *, wanted: frozenset[str]) -> Generator[Step, Any, str]:
    """Run a job and return its result. That is "done" if the signal JobRemoved is lost, so check the unit's state."""
    job_path = object_path((yield Ask(method, "ss", (unit, "replace"))))
    number = job_path.rpartition("/")[2]
    if not number.isdigit() or int(number) >= 2**32:
        raise InvalidReply(f"invalid job {job_path[:80]!r}")
    job = Job(int(number), unit, path)
    polls = itertools.count(1)
    while True:
        if (yield from _is_node_stopping()):
            yield from (_release_stop(job) if method == "StopUnit" else _release_start(job))
        if result := (yield AwaitJob(job_path, JOB_POLL_MS)):
            return str(result)
        if next(polls) % POLLS_PER_STATE_CHECK == 0 and (yield from _has_ended(job, wanted)):
            return str((yield AwaitJob(job_path, 0)) or "done")  # the signal may have come during this check


def _has_ended(job: Job, wanted: frozenset[str]) -> Generator[Step, Any, bool]:
    """Return True if the unit has a wanted state or no job. "failed" may be from its last run, while the job waits."""
    if (yield from get_property(job.unit_path, UNIT, "ActiveState", str)) in wanted:
        return True
    return not (yield from _has_job(job.unit_path))


def queued_job(path: str) -> Generator[Step, Any, tuple[int, str]]:
    """Return the id and the type, such as "start", of the unit's waiting or running job, or else (0, "")."""
    job = yield from get_property(path, UNIT, "Job", tuple)
    while job[:1] != (0,):
        if len(job) != 2 or not isinstance(job[0], int):
            raise InvalidReply(f"unexpected value of property Job: {str(job)[:80]}")
        try:
            return job[0], (yield from get_property(object_path(job[1:]), JOB, "JobType", str))
        except Refused:
            former, job = job, (yield from get_property(path, UNIT, "Job", tuple))
            if job == former:  # otherwise the job has ended between the two calls
                raise
    return 0, ""


def cancel_job(path: str) -> Generator[Step, Any, None]:
    """Cancel the unit's job, if it has one."""
    number, _ = yield from queued_job(path)
    try:
        if number:
            yield Ask("CancelJob", "u", (number,))
    except Refused as refusal:
        if refusal.name != NO_SUCH_JOB:
            raise


def _has_job(path: str) -> Generator[Step, Any, bool]:
    return bool((yield from get_property(path, UNIT, "Job", tuple))[:1] != (0,))


def _is_node_stopping() -> Generator[Step, Any, bool]:
    rows = yield from table_rows(Ask("ListUnitsByPatterns", "asas", ([], list(NODE_UNITS))), length=10)
    return any(row[8] in STOPPING_JOB_TYPES for row in rows)


def _release_start(job: Job) -> Generator[Step, Any, None]:
    """Release a start or restart that waits only for the node, and for stops that are held themselves."""
    blockers = yield from _blockers(job)
    if blockers and all(
        unit in NODE_UNITS or (kind in STOPPING_JOB_TYPES and state == "waiting")
        for _, unit, kind, state, *_ in blockers
    ):
        yield Ask("StartUnit", "ss", (job.unit, "ignore-dependencies"))  # merged into a restart, it stays a restart


def _release_stop(job: Job) -> Generator[Step, Any, None]:
    """Release a stop once the dependants that must stop before it have stopped. Their stops are released first."""
    if not (yield from _blockers(job)):
        return
    order = yield from _stop_order(job)
    # A target has no processes, and its stop would free the unrelated units that wait for it.
    passed_over = {unit for unit in order if unit.endswith(".target")}
    for unit in _awaited(job.unit, order):
        if unit not in passed_over and passed_over.issuperset(_awaited(unit, order)):
            try:
                yield Ask("StopUnit", "ss", (unit, "ignore-dependencies"))
            except Refused as refusal:
                if refusal.name != ONLY_BY_DEPENDENCY:
                    raise
                passed_over.add(unit)  # RefuseManualStop=yes: it is left to systemd
    if passed_over.issuperset(_awaited(job.unit, order)):
        yield Ask("StopUnit", "ss", (job.unit, "ignore-dependencies"))


def _awaited(unit: str, order: dict[str, list[str]]) -> list[str]:
    """Return the units of `order` that must stop before `unit`, directly or through others, the farthest first."""
    found = [unit]
    for waiting in found:
        found.extend(other for other in order.get(waiting, ()) if other in order and other not in found)
    return found[:0:-1]


def _stop_order(job: Job) -> Generator[Step, Any, dict[str, list[str]]]:
    """Return the job's unit and its dependants that still have a job, each with the units that it is ordered before.

    GetJobBefore cannot tell this, because it leaves out jobs that were released and are still running.
    """
    order: dict[str, list[str]] = {}
    seen = {job.unit, *NODE_UNITS}
    unread = [(job.unit, job.unit_path)]
    while unread:
        unit, path = unread.pop()
        if (yield from _has_job(path)):
            order[unit] = yield from unit_names(path, "Before")
        for name in STOP_PROPAGATION:
            for dependant in (yield from unit_names(path, name)):
                if dependant not in seen:
                    seen.add(dependant)
                    unread.append((dependant, object_path((yield Ask("LoadUnit", "s", (dependant,))))))
    return order


def unit_names(path: str, name: str) -> Generator[Step, Any, list[str]]:
    """Return the units that a property lists, such as Requires."""
    try:
        units: list[str] = yield from get_property(path, UNIT, name, list)
    except Refused as refusal:
        if refusal.name == UNKNOWN_PROPERTY:  # PropagatesStopTo came with systemd 249
            return []
        raise
    if not all(isinstance(unit, str) for unit in units):
        raise InvalidReply(f"unexpected value of property {name}: {str(units)[:80]}")
    return units


def _blockers(job: Job) -> Generator[Step, Any, list[tuple[Any, ...]]]:
    """Return the id, unit, type, state and paths of each job that this one waits for: none if it was released."""
    return (yield from table_rows(Ask("GetJobBefore", "u", (job.id,)), length=6))


def table_rows(ask: Ask, *, length: int) -> Generator[Step, Any, list[tuple[Any, ...]]]:
    try:
        rows: list[Any] = single_value((yield ask), list)
    except Refused as refusal:
        if refusal.name in (NO_SUCH_JOB, UNKNOWN_METHOD):  # the second from a systemd before 233
            return []
        raise
    for row in rows:
        if not isinstance(row, tuple) or len(row) != length:
            raise InvalidReply(f"{ask.method} lists {str(row)[:80]}")
    return rows
