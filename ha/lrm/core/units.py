# SPDX-License-Identifier: GPL-2.0-or-later
"""The actions on a systemd unit, each as a dialogue with the manager (see `unit_steps`) that the shell carries out.

    start    write the drop-in, shared reload, StartUnit ──► JobRemoved ──► the unit must be active
    stop     StopUnit ──► JobRemoved ──► the unit's processes must be gone ──► remove the drop-in
    monitor  ActiveState, polled while it is in transition ──► an inactive unit must have no processes, and an
             active one gets a drop-in if it has none

The result of a job proves little: "done" is also the result of a start that was skipped, and of a stop that gave up.
"""

from __future__ import annotations

from collections.abc import Generator
from typing import Any

from msgspec import Struct

from ha.lrm.core.unit_jobs import run_job
from ha.lrm.core.unit_processes import await_exec, describe, remaining_processes
from ha.lrm.core.unit_steps import (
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
    state = yield from _settled_state(unit, path)
    if state in RUNNING_STATES:
        return UnitOutcome(codes.SUCCESS)
    cause = ": one of its conditions is not met, or it exited and lacks RemainAfterExit=yes"
    return UnitOutcome(
        codes.ERR_GENERIC, f"{unit} is in state {state} after its start{cause if state == 'inactive' else ''}"
    )


def _stop(unit: str) -> Dialogue:
    """Stop the unit. After a failure the drop-in stays, because the service may still run."""
    path = yield from _load(unit)
    if path:
        try:
            result = yield from run_job("StopUnit", unit, path, wanted=STOPPED_STATES)
        except Refused as refusal:
            if refusal.name != NO_SUCH_UNIT:  # the reply for an inactive unit whose file is missing or invalid
                raise
            result = "done"
        if result != "done":
            return UnitOutcome(codes.ERR_GENERIC, f"systemd's job to stop {unit} ended with the result {result}")
        while True:
            state = yield from _settled_state(unit, path)
            if state not in STOPPED_STATES:
                return UnitOutcome(codes.ERR_GENERIC, f"{unit} is in state {state} again after its stop")
            remaining = yield from remaining_processes(unit, path)
            if not remaining:
                break
            yield Pause(PROCESS_POLL_MS, f"{describe(remaining)} of {unit} to exit, which systemd left running")
    yield RemoveDropIn(unit)
    return UnitOutcome(codes.SUCCESS)


def _monitor(unit: str) -> Dialogue:
    path = (yield from _find("GetUnit", unit)) or (yield from _load(unit))
    if not path:
        return _not_installed(unit)
    state = yield from _settled_state(unit, path)
    remaining = (yield from remaining_processes(unit, path)) if state in STOPPED_STATES else []
    if remaining:  # they may belong to a start by someone else since the state was read
        state = yield from _settled_state(unit, path)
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


def reload() -> Generator[Step, Any, None]:
    """Run the daemon-reload that other dialogues wait for."""
    yield Ask("Reload")


def exists(unit: str) -> Generator[Step, Any, bool]:
    path = yield from _load(unit)
    return path != ""


def main_pid(unit: str) -> Generator[Step, Any, int]:
    """Return the pid of a service's main process, or 0 if it has none."""
    path = yield from _find("GetUnit", unit)
    if not path or not unit.endswith(".service"):
        return 0
    pid: int = yield from get_property(path, SERVICE, "MainPID", int)
    return pid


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
    """Return the unit's object path, or "" if it has no unit file and nothing of it runs.

    systemd keeps a unit running when its file is removed.
    """
    path = yield from _find("LoadUnit", unit)
    if not path or (yield from get_property(path, UNIT, "LoadState", str)) != "not-found":
        return path
    if (yield from get_property(path, UNIT, "ActiveState", str)) not in STOPPED_STATES:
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


def _settled_state(unit: str, path: str) -> Generator[Step, Any, str]:
    while (state := (yield from get_property(path, UNIT, "ActiveState", str))) in PASSING_STATES:
        yield Pause(STATE_POLL_MS, f"{unit} to leave the state {state}")
    return str(state)
