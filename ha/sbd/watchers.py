# SPDX-License-Identifier: GPL-2.0-or-later
"""Finds the disks that a running sbd daemon watches, by the titles of its processes.

sbd's main process, the inquisitor, forks one watcher per disk. A watcher sets its title only after it has opened the
disk and found its node's slot. The disk itself is never touched here, because shared storage can hang.
"""

from __future__ import annotations

import os
import re
from collections.abc import Iterable
from pathlib import Path

PROC = Path("/proc")
_INQUISITOR = "sbd: inquisitor"
_WATCHER = re.compile(r"sbd: watcher: (.+?) - slot: \d")
_INACTIVE_STATES = "TtZX"


def watched_among(disks: Iterable[str], proc: Path = PROC) -> frozenset[str]:
    """Return those of `disks` that sbd watches, under the same path or another link to the same device.

    Reading another process's title can block, so a worker calls this in a thread. Raises OSError.
    """
    titles = {pid: found for pid in os.listdir(proc) if pid.isdigit() and (found := _sbd_process(proc / pid))}
    watched = {
        os.path.realpath(watcher[1])
        for title, parent in titles.values()
        if (watcher := _WATCHER.match(title)) and parent in titles and titles[parent][0].startswith(_INQUISITOR)
    }
    return frozenset(disk for disk in disks if os.path.realpath(disk) in watched)


def _sbd_process(folder: Path) -> tuple[str, str] | None:
    """Return the title and the parent's pid of an active sbd process. Any user can set a title, so the owner counts."""
    try:
        if (folder / "comm").read_bytes() != b"sbd\n" or folder.stat().st_uid not in (0, os.geteuid()):
            return None
        state, parent = (folder / "stat").read_text().rpartition(")")[2].split()[:2]
        title = os.fsdecode((folder / "cmdline").read_bytes())
    except (FileNotFoundError, ProcessLookupError, PermissionError):
        return None  # it has ended, or /proc hides it
    return None if state in _INACTIVE_STATES else (title, parent)
