# SPDX-License-Identifier: GPL-2.0-or-later
"""Finds the processes of a resource, records their state after a failed stop, and kills them.

A process belongs to a resource if it is in the resource's control group, or if its environment has the HA_RESOURCE,
HA_CURHOST and HA_ROOT of the resource's agent. Children inherit both. On a node without control groups, a daemon that
clears its environment is not found.
"""

from __future__ import annotations

import os
import select
import signal
import time
from collections.abc import Callable, Collection
from functools import partial
from typing import TypeVar
from urllib.parse import quote

from ha.lib import proc, system_calls
from ha.lib.masking import mask, mask_output
from ha.lib.whole_file import drop_oldest
from ha.lrm.io.cgroups import Cgroups
from ha.lrm.model.execution import EvidenceKept, GatherEvidence, KillProcesses, ProcessesKilled
from ha.root import Root

MARK = "HA_RESOURCE"
MAX_ENVIRONMENT_BYTES = 262_144
MAX_EVIDENCE_FILES = 20
MAX_EVIDENCE_BYTES = 262_144
MAX_FILE_BYTES = 4_096
MAX_DESCRIBED = 200
KILL_WAIT_MS = 2_000
FILES = ("status", "wchan", "stack", "cgroup")
PRIVATE_MODE = 0o600

T = TypeVar("T")


class Members:
    """Inspects and kills the processes of resources.

    Call it from a thread: reading /proc can block on a sick machine.
    """

    def __init__(self, root: Root, node: str, cgroups: Cgroups) -> None:
        self._root = root
        self._node = node
        self._cgroups = cgroups

    def of(self, resource_id: str) -> set[int]:
        """Return the pids of the resource's live processes, without init and lrmd itself."""
        marks = self._marks(resource_id)
        found = self._cgroups.members(resource_id)
        found.update(pid for pid in proc.pids() if _has_environment(pid, marks))
        alive = {pid for pid in found if _state(pid) not in ("", "Z", "X")}
        return alive - {1, os.getpid()}

    def _marks(self, resource_id: str) -> set[bytes]:
        marks = {f"{MARK}={resource_id}".encode(), f"HA_CURHOST={self._node}".encode()}
        if self._root.prefix:
            marks.add(f"HA_ROOT={self._root.prefix}".encode())
        return marks

    def gather(self, request: GatherEvidence, secrets: Collection[str] = ()) -> EvidenceKept:
        """Write an evidence file on the resource's processes and on all others in uninterruptible sleep.

        `secrets` are masked in their command lines. Raises OSError.
        """
        members = sorted(self.of(request.resource_id) | _in_unit(request.unit))
        parts = [request.text, f"{len(members)} processes of {request.resource_id}: {members}"]
        parts += [_describe(pid, secrets) for pid in members[:MAX_DESCRIBED]]
        stuck = [pid for pid in proc.pids() if _state(pid) == "D" and pid not in members]
        parts += ["other processes in uninterruptible sleep:"]
        parts += [_describe(pid, secrets) for pid in stuck[:MAX_DESCRIBED]]
        directory = self._root.state_dir / "evidence"
        directory.mkdir(mode=0o700, parents=True, exist_ok=True)
        stamp = time.strftime("%Y%m%dT%H%M%S", time.gmtime())
        resource = quote(request.resource_id, safe="")[:100]
        name = f"stop-{resource}-{stamp}-{time.time_ns() % 10**9}.txt"
        path = directory / name
        descriptor = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL | os.O_CLOEXEC, PRIVATE_MODE)
        with os.fdopen(descriptor, "w", encoding="utf-8", errors="replace") as stream:
            stream.write("\n\n".join(parts)[:MAX_EVIDENCE_BYTES] + "\n")
        drop_oldest(path, "stop-*.txt", MAX_EVIDENCE_FILES)
        return EvidenceKept(path=str(path), members=len(members))

    def kill(self, request: KillProcesses) -> ProcessesKilled:
        """Send SIGKILL to the resource's processes and any that they fork, until none is left or KILL_WAIT_MS has
        passed.
        """
        killed: set[int] = set()
        deadline = time.monotonic() + KILL_WAIT_MS / 1000
        while (members := self.of(request.resource_id)) and time.monotonic() < deadline:
            self._cgroups.kill(request.resource_id)
            for pid in members:
                self._kill(pid, request.resource_id, deadline)
            killed |= members
        return ProcessesKilled(killed=len(killed), left=len(members))

    def _kill(self, pid: int, resource_id: str, deadline: float) -> None:
        try:
            pidfd = system_calls.pidfd_open(pid)
        except ProcessLookupError:
            return
        try:
            # The pid may have been reused since it was listed. The pidfd now pins the process, so check it again.
            if pid in self._cgroups.members(resource_id) or _has_environment(pid, self._marks(resource_id)):
                system_calls.pidfd_send_signal(pidfd, signal.SIGKILL)
                poll = select.poll()
                poll.register(pidfd, select.POLLIN)
                poll.poll(max(0, (deadline - time.monotonic()) * 1000))
        except ProcessLookupError:
            return
        finally:
            os.close(pidfd)


def _in_unit(unit: str) -> set[int]:
    """Return the pids in the control group of a system unit. systemd is not asked, because it may be what hangs."""
    if not unit:
        return set()
    found = set()
    for pid in proc.pids():
        groups: dict[int, str] = _if_readable(proc.Process(pid).control_groups, {})
        if any(unit in group.split("/") and "/user@" not in group for group in groups.values()):
            found.add(pid)
    return found


def _has_environment(pid: int, marks: set[bytes]) -> bool:
    """Return True if the process's environment contains all of these `NAME=value` entries."""
    entries: list[bytes] = _if_readable(partial(proc.Process(pid).environment, MAX_ENVIRONMENT_BYTES), [])
    return marks <= set(entries)


def _describe(pid: int, secrets: Collection[str]) -> str:
    process = proc.Process(pid)
    command = _if_readable(partial(process.title, MAX_FILE_BYTES), "")
    lines = [f"--- process {pid}: {mask(mask_output(command, secrets))}"]
    for name in FILES:
        text = _if_readable(partial(process.text, name, MAX_FILE_BYTES), "")
        lines.append(f"{name}: {text}")
    return "\n".join(lines)


def _state(pid: int) -> str:
    return _if_readable(lambda: proc.Process(pid).stat().state, "")


def _if_readable(read: Callable[[], T], otherwise: T) -> T:
    """Return the result of `read`, or `otherwise` if the process is gone or access is denied."""
    try:
        return read()
    except OSError:
        return otherwise
