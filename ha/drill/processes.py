# SPDX-License-Identifier: GPL-2.0-or-later
"""Finds the processes of each service on this node, and reads what they use. Source: proc(5).

A process may exit at any time, and then counts for nothing.
"""

from __future__ import annotations

import os
import time
from collections import defaultdict
from collections.abc import Callable, Sequence
from functools import partial
from typing import NamedTuple, TypeVar

from ha.lib import proc
from ha.lrm.io.cgroups import resource_of_group
from ha.lrm.io.members import MARK, MAX_ENVIRONMENT_BYTES

MAX_MEMBERS = 200
"""Only the oldest processes of a service are examined."""
MAX_ARGUMENT_BYTES = 65_536
MAX_SUMMED_KIB = 32 * 1024 * 1024
"""Above this resident size, the kernel would need too long to work out which pages the processes share."""
_RUNNER = "ha-runner"
_MARK = f"{MARK}=".encode()

T = TypeVar("T")


class Member(NamedTuple):
    """One process of a service."""

    pid: int
    name: str
    began_ms: int
    """A Unix time."""

    def command(self) -> tuple[str, ...]:
        """Return its program, followed by its arguments. It is empty for a process with another root directory."""
        return _unless_gone(self._command, ())

    def folder(self) -> str:
        return _unless_gone(partial(os.readlink, proc.Process(self.pid).path("cwd")), "/")

    def ids(self) -> tuple[int, int] | None:
        """Return its effective user and group."""
        status = self._values("status")
        return (int(status["Uid"].split()[1]), int(status["Gid"].split()[1])) if status else None

    def sockets(self) -> set[int]:
        """Return the inodes of its sockets."""
        links: list[str] = _unless_gone(proc.Process(self.pid).descriptors, [])
        targets = (_unless_gone(partial(os.readlink, each), "") for each in links)
        return {int(each[len("socket:[") : -1]) for each in targets if each.startswith("socket:[")}

    def kib(self, file: str, *names: str) -> int:
        """Return the sum of some sizes in one of its files."""
        fields = self._values(file)
        return sum(int(fields.get(name, "0").split()[0]) for name in names)

    def _values(self, file: str) -> dict[str, str]:
        return proc.parse_status(_unless_gone(partial(proc.read, proc.Process(self.pid).path(file)), b""))

    def _command(self) -> tuple[str, ...]:
        process = proc.Process(self.pid)
        if not os.path.samefile(process.path("root"), "/"):
            return ()
        program = os.readlink(process.path("exe")).removesuffix(" (deleted)")
        # A process that has set its title has all arguments in one word.
        return (program, *" ".join(process.arguments(MAX_ARGUMENT_BYTES)).split()[1:])


def members_by_service() -> dict[str, list[Member]]:
    """Return the processes, oldest first, by the id of their resource or else by the name of their unit.

    The processes of an agent that is being called, such as a monitor, are left out.
    """
    stats = {pid: stat for pid in proc.pids() if (stat := _unless_gone(proc.Process(pid).stat, None))}
    boot_ms = int((time.time() - time.clock_gettime(time.CLOCK_BOOTTIME)) * 1000)
    tick_ms = 1000 / os.sysconf("SC_CLK_TCK")
    found = defaultdict(list)
    for pid, stat in sorted(stats.items(), key=lambda each: (each[1].start_ticks, each[0])):
        if not stat.has_exited and not _is_called_by_lrmd(pid, stats):
            found[_service_of(pid)].append(Member(pid, stat.name, boot_ms + int(stat.start_ticks * tick_ms)))
    return {name: members[:MAX_MEMBERS] for name, members in found.items()}


def memory_kib(members: Sequence[Member]) -> int:
    """Return the memory that these processes need. A page that several of them share counts once."""
    sizes = [each.kib("status", "RssAnon", "RssShmem") for each in members]
    if len(members) < 2 or sum(sizes) > MAX_SUMMED_KIB:
        return max(sizes, default=0)
    return sum(each.kib("smaps_rollup", "Pss_Anon", "Pss_Shmem") for each in members)


def _is_called_by_lrmd(pid: int, stats: dict[int, proc.Stat]) -> bool:
    seen = set()
    while pid in stats and pid not in seen:  # a reused pid could close a circle
        if stats[pid].name.startswith(_RUNNER):
            return True
        seen.add(pid)
        pid = stats[pid].parent
    return False


def _service_of(pid: int) -> str:
    process = proc.Process(pid)
    groups: dict[int, str] = _unless_gone(process.control_groups, {})
    names = [name for group in groups.values() for name in group.split("/")]
    if resource := next(filter(None, map(resource_of_group, names)), ""):
        return resource
    entries: list[bytes] = _unless_gone(partial(process.environment, MAX_ENVIRONMENT_BYTES), [])
    if mark := next((each for each in entries if each.startswith(_MARK)), None):
        return proc.as_text(mark.removeprefix(_MARK))
    return proc.as_text(next((name for name in names if name.endswith(".service")), ""))


def _unless_gone(read: Callable[[], T], default: T) -> T:
    """Return the result of `read`, or the default if the process has exited or a security module hides it."""
    try:
        return read()
    except (*proc.GONE, PermissionError):
        return default
