# SPDX-License-Identifier: GPL-2.0-or-later
"""Detects a running Pacemaker. Two cluster managers on one machine would start and stop the same services."""

from __future__ import annotations

import os
from pathlib import Path

DAEMONS = ("pacemakerd", "pacemaker-contr", "pacemaker-execd")
"""Process names, which the kernel cuts at 15 characters. The last two keep managing resources if the first dies."""
INTERPRETERS = ("python", "toolsd-client")
"""What runs Heartbeat's own commands of these names, such as `pacemakerd --version`."""


def running_pacemaker(proc: Path = Path("/proc")) -> int | None:
    """Return the pid of a Pacemaker daemon on this machine, or None. Daemons in containers do not count."""
    for pid in sorted(int(name) for name in os.listdir(proc) if name.isdigit()):
        try:
            if _is_daemon(proc / str(pid)):
                return pid
        except (FileNotFoundError, ProcessLookupError, PermissionError):
            continue  # it has ended, or /proc is mounted with hidepid
    return None


def _is_daemon(process: Path) -> bool:
    if os.fsdecode((process / "comm").read_bytes()).strip() not in DAEMONS:
        return False
    program = os.path.basename(os.fsdecode((process / "cmdline").read_bytes().partition(b"\0")[0]))
    if not program or program.startswith(INTERPRETERS):  # a zombie has no command line
        return False
    status = (process / "status").read_bytes().splitlines()
    return all(len(line.split()) == 2 for line in status if line.startswith(b"NSpid:"))
