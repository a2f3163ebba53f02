# SPDX-License-Identifier: GPL-2.0-or-later
"""Detects a running Pacemaker. Two cluster managers on one machine would start and stop the same services."""

from __future__ import annotations

import os
from pathlib import Path

from ha.lib.proc import GONE, PROC, Process, pids

DAEMONS = ("pacemakerd", "pacemaker-contr", "pacemaker-execd")
"""Process names, which the kernel cuts at 15 characters. The last two keep managing resources if the first dies."""
INTERPRETERS = ("python", "toolsd-client")
"""What runs Heartbeat's own commands of these names, such as `pacemakerd --version`."""


def running_pacemaker(proc: Path = PROC) -> int | None:
    """Return the pid of a Pacemaker daemon on this machine, or None. Daemons in containers do not count."""
    for pid in pids(proc):
        try:
            if _is_daemon(Process(pid, proc)):
                return pid
        except (*GONE, PermissionError):
            continue  # it has ended, or /proc is mounted with hidepid
    return None


def _is_daemon(process: Process) -> bool:
    if process.name() not in DAEMONS:
        return False
    program = os.path.basename(process.arguments()[0])
    if not program or program.startswith(INTERPRETERS):  # a zombie has no command line
        return False
    return len(process.status().get("NSpid", "").split()) <= 1
