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
from ha.lib import proc
from ha.lib.crypto import fips
from ha.root import Root

_WORKER_PREFIX = "ha-"
_REAL_TIME = (os.SCHED_FIFO, os.SCHED_RR)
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
    return "kernel only" if proc.has_booted_in_fips_mode() else "off"


def process(root: Root, pid: int) -> Process | None:
    """Describe a process, or return None if it has ended. It counts as real-time if one of its threads is."""
    found = proc.Process(pid, root.path(str(proc.PROC)))
    try:
        context = found.text("attr/current").split(":") if selinux_mode(root) != "off" else []
        is_locked = found.status().get("VmLck", "0 kB") != "0 kB"
        return Process("".join(context[2:3]), any(each in _REAL_TIME for each in _policies(found)), is_locked)
    except proc.GONE:
        return None


def _policies(found: proc.Process) -> Iterator[int]:
    for thread in found.threads():
        with contextlib.suppress(*proc.GONE):
            yield found.thread(thread).stat().policy


def workers(root: Root, parent: int) -> dict[str, Process]:
    """Describe the workers of the rmd that has this pid, by their names."""
    found, top = {}, root.path(str(proc.PROC))
    for pid in proc.pids(top) if top.is_dir() else ():
        with contextlib.suppress(*proc.GONE):
            stat = proc.Process(pid, top).stat()
            if stat.name.startswith(_WORKER_PREFIX) and stat.parent == parent:
                found[stat.name.split()[0].removeprefix(_WORKER_PREFIX)] = process(root, pid)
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
    return tuple(dict.fromkeys(" ".join(_VARYING.sub("", proc.as_text(each)).split()) for each in found))
