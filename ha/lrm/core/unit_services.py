# SPDX-License-Identifier: GPL-2.0-or-later
"""The operations on all that systemd runs for a resource: its unit (`units`) and its parts (`unit_parts`).

    start    permit the unit and its parts ──► wait for the guarded units that it requires ──► start the unit
    stop     end the permits ──► stop the unit ──► stop each part that no other resource on this node uses
    probe    a unit that runs is permitted; one that does not loses its permits, and must have no running part
    monitor  a unit that runs is permitted, and is degraded while one of its parts has failed

A failed part is no failure of the resource: a job that fails on one node usually fails on all.
"""

from __future__ import annotations

import zlib
from collections.abc import Generator
from typing import Any

from msgspec import Struct

from ha.lrm.core import units
from ha.lrm.core.unit_jobs import ONLY_BY_DEPENDENCY, run_job
from ha.lrm.core.unit_parts import Part, find_parts, related_units
from ha.lrm.core.unit_steps import (
    DESTRUCTIVE_TRANSACTION,
    NO_SUCH_UNIT,
    TIMER,
    UNIT,
    UNIT_BUSY,
    UNIT_EXISTS,
    UNKNOWN_METHOD,
    Ask,
    EndLift,
    Pause,
    ReadHolders,
    Refused,
    SetPermits,
    Step,
    get_property,
)
from ha.lrm.core.units import STATE_POLL_MS, Dialogue, UnitOutcome
from ha.lrm.model import codes
from ha.lrm.model.unit_parts import is_guardable, is_trigger
from ha.lrm.model.unit_plans import PlannedUnits
from ha.lrm.model.units import RUNNING_STATES, unit_path

REQUIREMENTS = ("Requires", "BindsTo")


class Service(Struct):
    """The unit of a resource, under one plan."""

    unit: str
    planned: PlannedUnits
    guarded: tuple[str, ...] = ()
    """Its units that have a guard. systemd names a part only while it has loaded it."""
    parts: list[Part] | None = None
    """As they were last found. A recurring monitor does not ask for them again."""

    @property
    def members(self) -> tuple[str, ...]:
        return (self.unit, *(part.unit for part in self.parts or ()))

    @property
    def permitted(self) -> tuple[str, ...]:
        """The units that may start while the resource runs on this node."""
        return (*self.members, *self.guarded)


def action(operation: str, service: Service, *, is_recurring: bool = False) -> Dialogue:
    """Return the dialogue that runs a resource operation."""
    match operation:
        case "start" | "restart":
            return _start(operation, service)
        case "stop":
            return _stop(service)
        case "monitor" | "status":
            return _monitor(service) if is_recurring else _probe(service)
        case _:
            return units.action(operation, service.unit)


def read_parts(service: Service) -> Generator[Step, Any, list[Part]]:
    """Find the parts, and keep them in `service`.

    A unit may require one that its group starts later. That is safe on this node, so it counts as a passing part.
    """
    parts = yield from find_parts(service.unit, service.planned.units)
    if followers := service.planned.followers(service.unit):
        required = yield from _required(service.unit)
        parts += [Part(each, is_lasting=False) for each in required if each in followers]
    service.parts = parts
    return parts


def _required(unit: str) -> Generator[Step, Any, list[str]]:
    found: list[str] = []
    for name in REQUIREMENTS:
        found += yield from related_units(unit, name)
    return found


# Start ---------------------------------------------------------------------------------------------------------------


def _start(operation: str, service: Service) -> Dialogue:
    parts = yield from read_parts(service)
    yield SetPermits(service.unit, service.permitted)
    if missing := (yield from _await_requirements(service)):
        reason = f"{service.unit} requires {missing}, which the cluster does not run on this node"
        return UnitOutcome(codes.ERR_GENERIC, f"{reason}: put their resources into one group")
    for part in parts:  # a job that an earlier stop has ended counts as failed; a unit that is not loaded does not
        yield from _ask_unless(Ask("ResetFailedUnit", "s", (part.unit,)), NO_SUCH_UNIT)
    for timer in (each for each in service.members if each.endswith(".timer") and is_guardable(each)):
        yield from _forget_last_run(timer)
    yield from _restore_triggers(service)
    return (yield from units.action(operation, service.unit))


def _await_requirements(service: Service) -> Generator[Step, Any, str]:
    """Return a guarded unit that the service requires and that may not start here, or "".

    If a constraint connects the two resources, the cluster may be about to start it, so wait for that.
    """
    planned = service.planned
    for unit in (yield from _required(service.unit)) if len(planned.units) > 1 else ():
        while planned.is_guarded(unit) and is_guardable(unit) and not (yield ReadHolders(unit, with_operator=True)):
            if not planned.are_connected(service.unit, unit):
                return unit
            yield Pause(STATE_POLL_MS, f"the cluster to start {unit} on this node, which {service.unit} requires")
    return ""


def _ask_unless(ask: Ask, *harmless: str) -> Generator[Step, Any, None]:
    """Make a call whose refusal with one of these errors must not fail the operation."""
    try:
        yield ask
    except Refused as refusal:
        if refusal.name not in harmless:
            raise


def _restore_triggers(service: Service) -> Generator[Step, Any, None]:
    """Start an enabled socket or path of the unit that its guard has stopped. The service may need that socket."""
    for name in (yield from related_units(service.unit, "TriggeredBy")):
        if not name.endswith((".socket", ".path")) or name in service.planned.units:
            continue
        path = unit_path(name)
        is_enabled = (yield from get_property(path, UNIT, "UnitFileState", str)) == "enabled"
        may_start = is_enabled and not (yield from get_property(path, UNIT, "RefuseManualStart", bool))
        if may_start and (yield from units.has_ended(name)):
            yield from run_job("StartUnit", name, path, wanted=RUNNING_STATES)


def _forget_last_run(timer: str) -> Generator[Step, Any, None]:
    """Keep a timer with Persistent=true from making up for the runs that another node has done."""
    path = unit_path(timer)
    is_inactive = (yield from get_property(path, UNIT, "ActiveState", str)) == "inactive"
    if is_inactive and (yield from get_property(path, TIMER, "Persistent", bool)):
        # systemd has this call since 243, and refuses it while another tool is starting the timer.
        yield from _ask_unless(Ask("CleanUnit", "sas", (timer, ["state"])), UNKNOWN_METHOD, UNIT_BUSY)


# Stop ----------------------------------------------------------------------------------------------------------------


def _stop(service: Service) -> Dialogue:
    """Stop the unit and its parts. Without their permits, nothing can start them again meanwhile."""
    yield SetPermits(service.unit, ())
    before = yield from read_parts(service)  # systemd forgets some relations of a unit that has stopped
    yield EndLift(service.permitted)
    outcome = yield from units.action("stop", service.unit)
    if outcome.rc != codes.SUCCESS:
        return outcome
    after = (yield from read_parts(service)) if service.unit.endswith(".socket") else []  # it may have accepted more
    for part in dict.fromkeys((*before, *after)):
        if not (yield from _serves_another(part, service)):
            outcome = yield from _stop_part(part)
            if outcome.rc != codes.SUCCESS:
                return outcome
    return outcome


def _stop_part(part: Part) -> Dialogue:
    try:
        return (yield from units.action("stop", part.unit))
    except Refused as refusal:
        if refusal.name != ONLY_BY_DEPENDENCY:
            raise
    if not (yield from units.has_ended(part.unit)):
        yield from _stop_by_conflict(part.unit)
    while not (yield from units.has_ended(part.unit)):
        yield Pause(STATE_POLL_MS, f"{part.unit} to end, which has RefuseManualStop=yes")
    return UnitOutcome(codes.SUCCESS)


def _stop_by_conflict(unit: str) -> Generator[Step, Any, None]:
    """Stop a unit that only a dependency may stop, by starting an empty transient unit that conflicts with it."""
    settings = [
        ("Conflicts", ("as", [unit])),
        ("DefaultDependencies", ("b", False)),
        ("ExecStart", ("a(sasb)", [("/bin/true", ["true"], False)])),
    ]
    name = f"heartbeat-stop-{zlib.crc32(unit.encode()):08x}.service"
    ask = Ask("StartTransientUnit", "ssa(sv)a(sa(sv))", (name, "replace", settings, []))
    # The call may be a repetition, or the machine may be shutting down, which stops the unit anyway.
    yield from _ask_unless(ask, UNIT_EXISTS, DESTRUCTIVE_TRANSACTION)


def _serves_another(part: Part, service: Service) -> Generator[Step, Any, bool]:
    """Return True if another resource on this node has the part too, as two timers may have one job."""
    holders: frozenset[str] = yield ReadHolders(part.unit)
    return bool(holders - {service.unit})


# Probe and monitor ---------------------------------------------------------------------------------------------------


def _probe(service: Service) -> Dialogue:
    may_be_dormant = not is_trigger(service.unit) and not service.planned.yields(service.unit)
    if may_be_dormant and (yield from units.is_dormant(service.unit)):
        yield SetPermits(service.unit, ())
        yield EndLift(service.permitted)
        return UnitOutcome(codes.NOT_RUNNING)
    outcome = yield from units.action("monitor", service.unit)
    if outcome.rc not in (codes.SUCCESS, codes.NOT_RUNNING):
        return outcome
    parts = yield from read_parts(service)
    if outcome.rc == codes.NOT_RUNNING and service.planned.plan is not None:  # only it tells a part from a resource
        # A socket, timer or path does no work itself, and what it triggers has a guard.
        working = (each for each in parts if not is_trigger(each.unit))
        for part in (each for each in working if each.unit not in service.planned.units):
            if not (yield from _serves_another(part, service)) and not (yield from units.has_ended(part.unit)):
                return UnitOutcome(codes.ERR_GENERIC, f"{service.unit} does not run, but its part {part.unit} does")
    is_permitted = outcome.rc == codes.SUCCESS or service.planned.yields(service.unit)
    yield SetPermits(service.unit, service.permitted if is_permitted else ())
    yield EndLift(service.permitted)
    return outcome


def _monitor(service: Service) -> Dialogue:
    outcome = yield from units.action("monitor", service.unit)
    if outcome.rc != codes.SUCCESS:
        return outcome
    parts = service.parts if service.parts is not None else (yield from read_parts(service))
    yield SetPermits(service.unit, service.permitted)
    for part in (each for each in parts if each.is_lasting):
        if (yield from get_property(part.path, UNIT, "ActiveState", str)) == "failed":
            is_job = service.unit.endswith((".timer", ".path"))
            what = f"the last run of {part.unit}" if is_job else f"its part {part.unit}"
            remedy = f"on that node, see `systemctl status {part.unit}`, and then start it or use reset-failed"
            return UnitOutcome(codes.DEGRADED, f"{what} has failed ({remedy})")
    return outcome
