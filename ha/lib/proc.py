# SPDX-License-Identifier: GPL-2.0-or-later
"""The one reader of /proc.

Problem. Any user can name a process, and the name of a process, a mount or a control group is any bytes. It may be
invalid UTF-8, or contain what `str.split` and `str.splitlines` take for a separator.

Rule. Files are split as bytes, and only at the kernel's own separators. A result is one of two kinds:

* Text has passed `as_text`, so it can be encoded. It may still contain control characters (see `ha.lib.escaping`).
* A path is exact, as from `os.fsdecode`. It must pass `as_text` or `escaped` before it goes into a message or JSON.

Whatever reads a file raises OSError, which is one of `GONE` if the process no longer exists. The parsers are pure.

Sources: proc(5), cgroups(7), and Linux's Documentation/scheduler/sched-stats.rst.
"""

from __future__ import annotations

import errno
import os
import re
import sys
from pathlib import Path
from typing import Literal, NamedTuple

PROC = Path("/proc")
FIPS_FLAG = PROC / "sys/crypto/fips_enabled"
GONE = (FileNotFoundError, ProcessLookupError)
"""The errors for a process that was reaped before its file was opened, and before it was read."""

_READ_BYTES = 16_384
_STAT_FIELDS = 39
"""How many fields follow the name in /proc/PID/stat, up to the scheduling policy."""
_PF_EXITING = 0x4


class Stat(NamedTuple):
    """The state of a process or a thread."""

    name: str
    """Text."""
    state: str
    """A letter, such as R for runnable."""
    parent: int
    session: int
    is_exiting: bool
    processor_ticks: int
    """The time that it has run, in user mode and in the kernel."""
    start_ticks: int
    """The time of its start since boot. With the pid, it identifies a process."""
    policy: int
    """Such as os.SCHED_RR."""
    major_faults: int
    """How often it has had to wait for a page from a disk or from swap."""

    @property
    def has_exited(self) -> bool:
        return self.state in ("Z", "X")


class Mount(NamedTuple):
    point: str
    """A path."""
    kind: str
    """The type of the file system, as text."""


# Names ---------------------------------------------------------------------------------------------------------------


def as_text(name: str | bytes) -> str:
    r"""Return a name, or a sentence with one, with an escape such as \xe9 for each byte that is not UTF-8."""
    data = name if isinstance(name, bytes) else name.encode(errors="surrogateescape")
    return data.decode(errors="backslashreplace")


def escaped(path: str) -> str:
    """Return a path in ASCII, from which `unescaped` restores it. An ordinary path stays as it is."""
    return re.sub(rb"[\x80-\xff]|\\(?=[0-7]{3})", lambda byte: b"\\%03o" % ord(byte[0]), os.fsencode(path)).decode()


def unescaped(field: str | bytes) -> str:
    r"""Return the path that is written with octal escapes, such as \040 for a space in the table of mounts."""
    return os.fsdecode(re.sub(rb"\\([0-3][0-7]{2})", lambda code: bytes([int(code[1], 8)]), os.fsencode(field)))


# Parsers -------------------------------------------------------------------------------------------------------------


def parse_stat(data: bytes) -> Stat | None:
    """Parse /proc/PID/stat, or return None if it is incomplete. The name ends at the last parenthesis."""
    head, _, tail = data.rpartition(b")")
    fields = tail.split()
    if len(fields) < _STAT_FIELDS:
        return None
    return Stat(
        name=as_text(head.partition(b"(")[2]),
        state=as_text(fields[0]),
        parent=int(fields[1]),
        session=int(fields[3]),
        is_exiting=bool(int(fields[6]) & _PF_EXITING),
        processor_ticks=int(fields[11]) + int(fields[12]),
        start_ticks=int(fields[19]),
        policy=int(fields[38]),
        major_faults=int(fields[9]),
    )


def parse_status(data: bytes) -> dict[str, str]:
    """Return the text of each line of /proc/PID/status by its key. The kernel escapes a newline in the name."""
    lines = (line.partition(":") for line in as_text(data).split("\n") if line)
    return {key: value.strip(" \t") for key, _, value in lines}


def parse_limits(data: bytes, unlimited: int) -> list[tuple[int, int]]:
    """Return the soft and the hard limit of each line of /proc/PID/limits, whose columns have fixed widths."""

    def limit(column: bytes) -> int:
        return unlimited if column.strip() == b"unlimited" else int(column)

    return [(limit(line[26:47]), limit(line[47:68])) for line in data.split(b"\n")[1:] if line]


def parse_control_groups(data: bytes) -> dict[int, str]:
    """Return the path of each group in /proc/PID/cgroup by its hierarchy. The kernel refuses a name with a newline."""
    lines = (line.split(b":", 2) for line in data.split(b"\n") if line)
    return {int(hierarchy): os.fsdecode(path) for hierarchy, _, path in lines}


def parse_mounts(data: bytes) -> list[Mount]:
    """Parse /proc/PID/mountinfo. A hyphen ends the optional fields, which begin after the sixth.

    Each file system prints its own options, and not all escape a newline there. The rest of such a line is skipped.
    """
    lines = (line.split(b" ") for line in data.split(b"\n"))
    return [
        Mount(unescaped(fields[4]), as_text(unescaped(fields[fields.index(b"-", 6) + 1])))
        for fields in lines
        if b"-" in fields[6:-1]
    ]


def parse_exclusive_flocks(data: bytes) -> list[tuple[int, int]]:
    """Return the pid and the file's inode number for each exclusive flock in /proc/locks. A waiter has other fields."""
    lines = (line.split() for line in data.split(b"\n"))
    return [
        (int(fields[4]), int(fields[5].rpartition(b":")[2]))
        for fields in lines
        if fields[1:4] == [b"FLOCK", b"ADVISORY", b"WRITE"]
    ]


# Reading -------------------------------------------------------------------------------------------------------------


def read(path: str | Path, limit: int = sys.maxsize) -> bytes:
    """Return up to `limit` bytes of one of the kernel's files, which may come in several parts."""
    parts = []
    with open(path, "rb", buffering=0) as file:
        while limit > 0 and (part := file.read(min(limit, _READ_BYTES))):
            parts.append(part)
            limit -= len(part)
    return b"".join(parts)


def read_text(path: str | Path, limit: int = sys.maxsize) -> str:
    """Like `read`, but return text without the last newline."""
    return as_text(read(path, limit)).removesuffix("\n")


def has_booted_in_fips_mode() -> bool:
    """Return True if the kernel is in FIPS mode. A Python with its own OpenSSL does not follow that."""
    try:
        return read_text(FIPS_FLAG) == "1"
    except FileNotFoundError:  # the kernel is built without that mode
        return False


def pids(top: str | Path = PROC) -> list[int]:
    """Return the pids of all visible processes, in ascending order."""
    return sorted(int(name) for name in os.listdir(top) if name.isdecimal())


def exclusive_lockers(inode: int) -> list[int]:
    """Return the visible processes that hold an exclusive flock on a file with this inode number, on any device.

    The device is not compared, because btrfs and overlayfs report another one here than to stat(2).
    """
    return [pid for pid, locked in parse_exclusive_flocks(read(PROC / "locks")) if locked == inode and pid > 0]


class Process:
    """The folder of a process or a thread. Each call reads it again."""

    def __init__(self, pid: int | Literal["self"] = "self", top: str | Path = PROC) -> None:
        self.folder = f"{top}/{pid}"

    def path(self, name: str) -> str:
        return f"{self.folder}/{name}"

    def exists(self) -> bool:
        """Return True if the process is visible, also as a zombie."""
        return os.path.exists(self.folder)

    def text(self, name: str, limit: int = sys.maxsize) -> str:
        """Return the text of a file that needs no parser, such as wchan."""
        return read_text(self.path(name), limit)

    def name(self) -> str:
        """Return the name as text. The kernel cuts it at 15 bytes, even within a character."""
        return self.text("comm")

    def arguments(self, limit: int = sys.maxsize) -> list[str]:
        """Return the words of the command line as paths. A zombie has one empty word. This can block."""
        return [os.fsdecode(word) for word in read(self.path("cmdline"), limit).rstrip(b"\0").split(b"\0")]

    def title(self, limit: int = sys.maxsize) -> str:
        """Return the command line as text. This can block."""
        return as_text(read(self.path("cmdline"), limit).rstrip(b"\0").replace(b"\0", b" "))

    def environment(self, limit: int) -> list[bytes]:
        """Return the `NAME=value` entries with which the program was started. This can block."""
        return read(self.path("environ"), limit).split(b"\0")

    def stat(self) -> Stat:
        if stat := parse_stat(read(self.path("stat"))):
            return stat
        raise self._gone()

    def status(self) -> dict[str, str]:
        return parse_status(read(self.path("status")))

    def limits(self, unlimited: int) -> list[tuple[int, int]]:
        """Return the soft and hard limits, indexed like resource.RLIMIT_CPU. `unlimited` is the value for no limit."""
        if limits := parse_limits(read(self.path("limits")), unlimited):
            return limits
        raise self._gone()

    def numbers(self, name: str) -> list[int]:
        """Return the content of a file that has only numbers, such as schedstat, uid_map or a thread's children."""
        return [int(word) for word in read(self.path(name)).split()]

    def control_groups(self) -> dict[int, str]:
        """Return the path of its group in each hierarchy. That of cgroup v2 has the number 0."""
        return parse_control_groups(read(self.path("cgroup")))

    def mounts(self) -> list[Mount]:
        """Return its mounts in the kernel's order, without touching them."""
        return parse_mounts(read(self.path("mountinfo")))

    def descriptors(self) -> list[str]:
        """Return the paths of the links to its open files."""
        return [self.path(f"fd/{number}") for number in os.listdir(self.path("fd"))]

    def threads(self) -> list[int]:
        return pids(self.path("task"))

    def thread(self, thread_id: int) -> Process:
        return Process(thread_id, self.path("task"))

    def _gone(self) -> ProcessLookupError:
        return ProcessLookupError(errno.ESRCH, os.strerror(errno.ESRCH), self.folder)
