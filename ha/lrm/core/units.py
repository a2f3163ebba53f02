# SPDX-License-Identifier: GPL-2.0-or-later
"""The actions on a systemd unit, each as a dialogue with the manager (see `unit_steps`) that the shell carries out.

    start    write the drop-in, shared reload, StartUnit ──► JobRemoved ──► the unit must be active
    stop     StopUnit ──► JobRemoved ──► the unit's processes must be gone ──► remove the drop-in
    monitor  ActiveState, polled while it is in transition ──► an inactive unit must have no processes, and an
             active one gets a drop-in if it has none

The result of a job proves little: "done" is also the result of a start that was skipped, and of a stop that gave up.

Other tools give a unit jobs too. `systemctl restart A B` leaves B inactive, with a queued start, until A has started.
So a unit that does not run and has a job is in transition: a monitor has no result yet, and a stop replaces that job.
"""

from __future__ import annotations

from collections.abc import Generator
from typing import Any

from msgspec import Struct

from ha.lrm.core.unit_jobs import cancel_job, queued_job, run_job
from ha.lrm.core.unit_processes import await_exec, describe, remaining_processes
from ha.lrm.core.unit_steps import (
    DISK_FULL,
    INVALID_ARGUMENTS,
    NO_SUCH_UNIT,
    SERVICE,
    UNIT,
    Ask,
    AwaitReload,
    EnsureDropIn,
    InvalidReply,
    Pause,
    Refused,
    RemoveDropIn,
    Step,
    WriteDropIn,
    get_property,
    object_path,
)
from ha.lrm.model import codes
from ha.lrm.model.units import LISTED_SUFFIXES, PASSING_STATES, RUNNING_STATES, STOPPED_STATES, resource_name

STATE_POLL_MS = 100
PROCESS_POLL_MS = 250
MAX_LISTED_UNITS = 20_000


class UnitOutcome(Struct, frozen=True):
    """The OCF exit code of an action on a unit, and the reason if it failed."""

    rc: int
    reason: str = ""
    is_in_transition: bool = False
    """The unit has a job, so this failure counts only if it lasts (`ha.lrm.model.own_errors`)."""


Dialogue = Generator[Step, Any, UnitOutcome]


def action(operation: str, unit: str) -> Dialogue:
    """Return the dialogue that runs a resource operation on a unit."""
    match operation:
        case "start":
            return _start(unit)
        case "stop":
            return _stop(unit)
        case "restart":
            return _restart(unit)
        case "monitor" | "status":
            return _monitor(unit)
        case _:
            return _not_implemented(operation)


def _start(unit: str) -> Dialogue:
    path = yield from _load(unit)
    if not path:
        return _not_installed(unit)
    yield WriteDropIn(unit)
    yield AwaitReload()  # even if the file is unchanged: the start that wrote it may have ended before its reload
    return (yield from _activate("StartUnit", "start", unit, path))


def _restart(unit: str) -> Dialogue:
    path = yield from _load(unit)
    if not path:
        return _not_installed(unit)
    return (yield from _activate("RestartUnit", "restart", unit, path))


def _activate(method: str, verb: str, unit: str, path: str) -> Dialogue:
    result = yield from run_job(method, unit, path, wanted=RUNNING_STATES)
    if result != "done":
        return UnitOutcome(codes.ERR_GENERIC, f"systemd's job to {verb} {unit} ended with the result {result}")
    yield from await_exec(unit, path)
    state, job = yield from _settled_state(unit, path)
    while job:
        yield Pause(STATE_POLL_MS, f"systemd's job to {job} {unit}")
        state, job = yield from _settled_state(unit, path)
    if state in RUNNING_STATES:
        return UnitOutcome(codes.SUCCESS)
    cause = ": one of its conditions is not met, or it exited and lacks RemainAfterExit=yes"
    return UnitOutcome(
        codes.ERR_GENERIC, f"{unit} is in state {state} after its start{cause if state == 'inactive' else ''}"
    )


def _stop(unit: str) -> Dialogue:
    """Stop the unit. After a failure the drop-in stays, because the service may still run."""
    path = yield from _load(unit)
    while path:
        result = yield from _run_stop_job(unit, path)
        if result not in ("done", "canceled"):
            return UnitOutcome(codes.ERR_GENERIC, f"systemd's job to stop {unit} ended with the result {result}")
        if result == "done" and (outcome := (yield from _confirm_stop(unit, path))):
            if outcome.rc != codes.SUCCESS:
                return outcome
            break
        yield Pause(STATE_POLL_MS, f"{unit} to stop, while another tool gives it jobs")
    yield RemoveDropIn(unit)
    return UnitOutcome(codes.SUCCESS)


def _run_stop_job(unit: str, path: str) -> Generator[Step, Any, str]:
    """Replace the unit's job with a stop, and return its result. That is "canceled" if another job has replaced it."""
    try:
        return (yield from run_job("StopUnit", unit, path, wanted=STOPPED_STATES))
    except Refused as refusal:
        if refusal.name != NO_SUCH_UNIT:  # the reply for an inactive unit whose file is missing or invalid
            raise
    yield from cancel_job(path)
    return "done"


def _confirm_stop(unit: str, path: str) -> Generator[Step, Any, UnitOutcome | None]:
    """Wait until the unit's processes are gone. Return None if it has another job, which a new stop must replace."""
    while True:
        state, job = yield from _settled_state(unit, path)
        if job not in ("", "stop"):
            return None
        if job:
            yield Pause(STATE_POLL_MS, f"{unit} to leave the state {state}")
        elif state not in STOPPED_STATES:
            return UnitOutcome(codes.ERR_GENERIC, f"{unit} is in state {state} again after its stop")
        elif remaining := (yield from remaining_processes(unit, path)):
            yield Pause(PROCESS_POLL_MS, f"{describe(remaining)} of {unit} to exit, which systemd left running")
        else:
            return UnitOutcome(codes.SUCCESS)


def _monitor(unit: str) -> Dialogue:
    path = (yield from _find("GetUnit", unit)) or (yield from _load(unit))
    if not path:
        return _not_installed(unit)
    state, job = yield from _settled_state(unit, path)
    remaining = (yield from remaining_processes(unit, path)) if state in STOPPED_STATES and not job else []
    if remaining:  # they may belong to a start by someone else since the state was read
        state, job = yield from _settled_state(unit, path)
    if job:
        reason = f"{unit} is in state {state[:40]}, and systemd has a job to {job[:40]} it"
        return UnitOutcome(codes.ERR_GENERIC, reason, is_in_transition=True)
    if state in RUNNING_STATES:
        yield EnsureDropIn(unit)
        return UnitOutcome(codes.SUCCESS)
    if state not in STOPPED_STATES:
        return UnitOutcome(codes.ERR_GENERIC, f"{unit} is in the unknown state {state[:40]!r}")
    if remaining:
        return UnitOutcome(codes.ERR_GENERIC, f"{unit} is in state {state}, but still has {describe(remaining)}")
    return UnitOutcome(codes.NOT_RUNNING, f"{unit} is in state failed" if state == "failed" else "")


def _not_implemented(operation: str) -> Dialogue:
    yield from ()
    return UnitOutcome(codes.ERR_UNIMPLEMENTED, f"systemd units do not support the action {operation}")


def _not_installed(unit: str) -> UnitOutcome:
    if unit.rpartition(".")[0].endswith("@"):
        return UnitOutcome(codes.ERR_INSTALLED, f"{unit} is a template: name an instance after the @")
    return UnitOutcome(codes.ERR_INSTALLED, f"systemd unit {unit} not found")


def reload() -> Generator[Step, Any, str | None]:
    """Run the daemon-reload that other dialogues wait for. If /run is too full, return why: a start can do without."""
    try:
        yield Ask("Reload")
    except Refused as refusal:
        if refusal.name != DISK_FULL:
            raise
        return str(refusal)
    return None


def exists(unit: str) -> Generator[Step, Any, bool]:
    path = yield from _load(unit)
    return path != ""


def has_ended(unit: str) -> Generator[Step, Any, bool]:
    """Return True if the unit is stopped and has no process, even if a start is queued. It waits for no transition."""
    path = yield from _find("GetUnit", unit)
    if not path:
        return True
    state = yield from get_property(path, UNIT, "ActiveState", str)
    return state in STOPPED_STATES and not (yield from remaining_processes(unit, path))


def is_dormant(unit: str) -> Generator[Step, Any, bool]:
    """Return True for an installed unit that systemd has not loaded. It then has no process, and nothing is PartOf= it.

    systemd loads such a unit again for each call, so these few make the probes of a standby several times cheaper.
    """
    if (yield from _find("GetUnit", unit)) or not (path := (yield from _find("LoadUnit", unit))):
        return False
    if (yield from get_property(path, UNIT, "LoadState", str)) != "loaded":
        return False
    return not (yield from _find("GetUnit", unit))  # a new alias may have turned out to name a running unit


def main_pid(unit: str) -> Generator[Step, Any, int]:
    """Return the pid of a service's main process, or 0 if it has none."""
    path = yield from _find("GetUnit", unit)
    if not path or not unit.endswith(".service"):
        return 0
    pid: int = yield from get_property(path, SERVICE, "MainPID", int)
    return pid


def loaded_path(unit: str) -> Generator[Step, Any, str]:
    """Return the unit's object path, or "" if systemd has not loaded it."""
    return (yield from _find("GetUnit", unit))


def list_units() -> Generator[Step, Any, tuple[str, ...]]:
    """Return the sorted resource names of all units whose type is useful as a resource."""
    names: set[str] = set()
    for method in ("ListUnits", "ListUnitFiles"):
        body = yield Ask(method)
        rows = body[0] if isinstance(body, tuple) and len(body) == 1 and isinstance(body[0], list) else None
        if rows is None:
            raise InvalidReply(f"invalid reply to {method}: expected a list")
        for row in rows[:MAX_LISTED_UNITS]:
            if not isinstance(row, tuple) or not row or not isinstance(row[0], str):
                raise InvalidReply(f"{method} lists {row!r}")
            name = row[0].rpartition("/")[2]
            if name.endswith(LISTED_SUFFIXES):
                names.add(resource_name(name))
    return tuple(sorted(names))


# Shared steps --------------------------------------------------------------------------------------------------------


def _load(unit: str) -> Generator[Step, Any, str]:
    """Return the unit's object path, or "" if it has no unit file, no job, and nothing of it runs.

    systemd keeps a unit running when its file is removed.
    """
    path = yield from _find("LoadUnit", unit)
    if not path or (yield from get_property(path, UNIT, "LoadState", str)) != "not-found":
        return path
    state, job = yield from _state(path)
    if job or state not in STOPPED_STATES:
        return path
    return path if (yield from remaining_processes(unit, path)) else ""


def _find(method: str, unit: str) -> Generator[Step, Any, str]:
    """Return the object path from LoadUnit or GetUnit, or "". GetUnit finds only loaded units; running ones are."""
    try:
        return object_path((yield Ask(method, "s", (unit,))))
    except Refused as refusal:
        if refusal.name in (NO_SUCH_UNIT, INVALID_ARGUMENTS):  # the second for an invalid name, such as a template's
            return ""
        raise


def _settled_state(unit: str, path: str) -> Generator[Step, Any, tuple[str, str]]:
    """Like `_state`, but wait while the unit changes its state without a job, as after the exit of its process."""
    while True:
        state, job = yield from _state(path)
        if job or state not in PASSING_STATES:
            return state, job
        yield Pause(STATE_POLL_MS, f"{unit} to leave the state {state}")


def _state(path: str) -> Generator[Step, Any, tuple[str, str]]:
    """Return the unit's state, and the type of the job that puts it in transition, or "".

    A unit that runs counts as running whatever job it has. A stop changes nothing for a unit that is stopped.
    """
    state: str = yield from get_property(path, UNIT, "ActiveState", str)
    while state not in RUNNING_STATES:
        _, job = yield from queued_job(path)
        if job and not (job == "stop" and state in STOPPED_STATES):
            return state, job
        former, state = state, (yield from get_property(path, UNIT, "ActiveState", str))
        if state == former:  # otherwise a job has ended between the calls
            break
    return state, ""
