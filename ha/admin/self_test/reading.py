# SPDX-License-Identifier: GPL-2.0-or-later
"""Reads what this machine's kernel and logs report. Functions raise OSError and ClientError.

Sources: proc(5), os-release(5), and the AVC records of the kernel's security/selinux/avc.c.
"""

from __future__ import annotations

import contextlib
import os
import re
from collections.abc import Iterable, Iterator
from pathlib import Path

from ha.admin.kit.programs import run
from ha.admin.self_test.requests import Fips, Process, Selinux
from ha.lib.crypto import fips
from ha.root import Root

_WORKER_PREFIX = "ha-"
_REAL_TIME = (os.SCHED_FIFO, os.SCHED_RR)
_POLICY_FIELD = 38
"""In /proc/PID/stat, counted from the field after the process's name."""
_DENIAL = re.compile(r"avc: +denied .*")
_AUDIT_TIME = re.compile(r"msg=audit\((\d+\.\d+):")
_OF_THE_CLUSTER = re.compile(r'cluster_|fenced_|heartbeat|/lib/ha/|comm="(ha"|ha-|rmd|\(rmd|fence_)')
_VARYING = re.compile(r"\b(pid|ino)=\d+|\x1d.*")
"""What differs between repeats of a denial, and what auditd appends after a separator."""


def selinux_mode(root: Root) -> Selinux:
    try:
        return "enforcing" if root.path("/sys/fs/selinux/enforce").read_text().strip() == "1" else "permissive"
    except FileNotFoundError:
        return "off"


def fips_mode() -> Fips:
    if fips.is_enabled():
        return "on"
    return "kernel only" if fips.is_enabled_in_kernel() else "off"


def process(root: Root, pid: int) -> Process | None:
    """Describe a process, or return None if it has ended. It counts as real-time if one of its threads is."""
    folder = root.path(f"/proc/{pid}")
    try:
        context = (folder / "attr/current").read_text().split(":") if selinux_mode(root) != "off" else []
        locked = re.search(rb"^VmLck:\s*[1-9]", (folder / "status").read_bytes(), re.MULTILINE)
        return Process("".join(context[2:3]), any(each in _REAL_TIME for each in _policies(folder)), bool(locked))
    except (FileNotFoundError, ProcessLookupError):
        return None


def _policies(folder: Path) -> Iterator[int]:
    for thread in (folder / "task").iterdir():
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # it has ended
            yield int((thread / "stat").read_bytes().rpartition(b")")[2].split()[_POLICY_FIELD])


def workers(root: Root, parent: int) -> dict[str, Process]:
    """Describe the workers of the rmd that has this pid, by their names."""
    found = {}
    for folder in root.path("/proc").glob("[0-9]*"):
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # it has ended
            name, _, fields = os.fsdecode((folder / "stat").read_bytes()).partition("(")[2].rpartition(")")
            if name.startswith(_WORKER_PREFIX) and int(fields.split()[1]) == parent:
                found[name.split()[0].removeprefix(_WORKER_PREFIX)] = process(root, int(folder.name))
    return {name: each for name, each in found.items() if each is not None}


def denials(root: Root, since_s: float) -> tuple[str, ...]:
    """Return SELinux's denials that concern the cluster, from auditd's log, or from the journal if auditd is off."""
    if selinux_mode(root) == "off":
        return ()
    if logs := [each for each in root.path("/var/log/audit").glob("audit.log*") if each.stat().st_mtime >= since_s]:
        return denials_in(line for log in sorted(logs, reverse=True) for line in _records(log, since_s))
    sources = ("_TRANSPORT=audit", "_TRANSPORT=kernel")
    return denials_in(run("journalctl", "--quiet", "--output=cat", f"--since=@{int(since_s)}", *sources).split("\n"))


def _records(log: Path, since_s: float) -> Iterator[str]:
    with log.open(errors="replace") as lines:
        yield from (line for line in lines if (at := _AUDIT_TIME.search(line)) and float(at[1]) >= since_s)


def denials_in(lines: Iterable[str]) -> tuple[str, ...]:
    """Return each denial among these lines of a log that concerns the cluster, once."""
    found = (denial[0] for line in lines if (denial := _DENIAL.search(line)) and _OF_THE_CLUSTER.search(denial[0]))
    return tuple(dict.fromkeys(" ".join(_VARYING.sub("", each).split()) for each in found))
