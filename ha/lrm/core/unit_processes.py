# SPDX-License-Identifier: GPL-2.0-or-later
"""The processes of a systemd unit, which can contradict its state.

Problem. systemd calls a unit inactive or failed when it has done all that the unit file allows, even if the service
still runs (SendSIGKILL=no, KillMode=none, a process in uninterruptible sleep). But ssh, cron and libvirtd leave
sessions, jobs and virtual machines behind on purpose, with KillMode=process.

Rule. Every process in the control group of a service or scope keeps it from being stopped. With KillMode=process only
the main process does, provided that the unit has one which stands for the service.
"""

from __future__ import annotations

import re
from collections.abc import Generator
from typing import Any

from msgspec import Struct

from ha.lrm.core.unit_steps import (
    NO_SUCH_UNIT,
    SERVICE,
    UNKNOWN_METHOD,
    Ask,
    InvalidReply,
    Pause,
    Refused,
    Step,
    get_property,
    single_value,
)

EXEC_POLL_MS = 200
EXEC_POLLS = 40
"""Together longer than the 5 s for which Type=idle can delay the program."""
BEFORE_EXEC = re.compile(r"\W*\([^()]{1,15}\)\W*|\S*/systemd-executor .*")
"""The command line of systemd's child until it executes the program: "(name)", possibly quoted."""
NAMED_PROCESSES = 3


class Process(Struct, frozen=True):
    pid: int
    command: str


def remaining_processes(unit: str, path: str) -> Generator[Step, Any, list[Process]]:
    """Return the processes that keep an inactive or failed unit from counting as stopped."""
    if not unit.endswith((".service", ".scope")):
        return []  # the helpers of a mount or socket are not the resource
    processes = yield from all_processes(unit, path)
    if not processes or not unit.endswith(".service"):
        return processes
    if (yield from get_property(path, SERVICE, "KillMode", str)) != "process":
        return processes
    if (yield from get_property(path, SERVICE, "RemainAfterExit", bool)):
        return processes  # the main process only launched the service, as an init script does
    main = yield from get_property(path, SERVICE, "ExecMainPID", int)  # unlike MainPID, it survives the stop
    if not main and (yield from get_property(path, SERVICE, "Type", str)) == "forking":
        return processes  # systemd never found out which process is the daemon
    return [process for process in processes if process.pid == main]


def await_exec(unit: str, path: str) -> Generator[Step, Any, None]:
    """Wait until a service that was just started has executed its program, or has failed to.

    With Type=simple or idle, the job ends and the unit is active as soon as systemd has forked.
    """
    if not unit.endswith(".service") or (yield from get_property(path, SERVICE, "Type", str)) not in ("simple", "idle"):
        return
    pause = Pause(EXEC_POLL_MS, f"{unit} to execute its program")
    for _ in range(EXEC_POLLS):
        main = yield from get_property(path, SERVICE, "MainPID", int)
        processes = yield from all_processes(unit, path)
        yield pause  # after the look, so that systemd also has time to notice a program that exits at once
        if not any(process.pid == main and BEFORE_EXEC.fullmatch(process.command) for process in processes):
            return


def describe(processes: list[Process]) -> str:
    """Return "process 7" or "processes 7, 8, 9 and 2 more". Command lines can hold passwords, and are left out."""
    pids = ", ".join(str(process.pid) for process in processes[:NAMED_PROCESSES])
    more = f" and {len(processes) - NAMED_PROCESSES} more" if len(processes) > NAMED_PROCESSES else ""
    return f"process {pids}" if len(processes) == 1 else f"processes {pids}{more}"


def all_processes(unit: str, path: str) -> Generator[Step, Any, list[Process]]:
    """Return the processes in the unit's control group, and its main process."""
    try:
        rows = single_value((yield Ask("GetUnitProcesses", "s", (unit,))), list)
    except Refused as refusal:
        if refusal.name == NO_SUCH_UNIT:  # systemd unloads a unit only when its control group is empty
            return []
        if refusal.name == UNKNOWN_METHOD and unit.endswith(".service"):  # an old systemd names the main process only
            main = yield from get_property(path, SERVICE, "MainPID", int)
            return [Process(main, "")] if main else []
        raise
    return [_process(row) for row in rows]


def _process(row: object) -> Process:
    match row:
        case (str(), int() as pid, str() as command):
            return Process(pid, command)
        case _:
            raise InvalidReply(f"GetUnitProcesses lists {str(row)[:80]}")
