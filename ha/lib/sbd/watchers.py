# SPDX-License-Identifier: GPL-2.0-or-later
"""Finds a running sbd daemon and the disks that it watches, by the titles of its processes.

sbd's main process, the inquisitor, feeds the watchdog and forks one watcher per disk. A watcher sets its title only
after it has opened the disk and found its node's slot, and exits when a read fails. The disk itself is never touched
here, because shared storage can hang. Source: sbd 1.5.2, sbd-inquisitor.c and sbd-md.c.
"""

from __future__ import annotations

import os
import re
import time
from collections.abc import Iterable
from pathlib import Path

from msgspec import Struct

from ha.lib.proc import GONE, PROC, Process, pids
from ha.lib.sbd.model import Daemon, Usage, WatchedSlot
from ha.lib.sbd.settings import DEFAULT_WATCHDOG

_INQUISITOR = "sbd: inquisitor"
_WATCHER = re.compile(r"sbd: watcher: (.+?) - slot: ([0-9]+)", re.DOTALL)
_PACEMAKER_WATCHER = "sbd: watcher: Pacemaker"
_COROSYNC_WATCHER = "sbd: watcher: Cluster"
_STOPPED_STATES = "Tt"


class _Process(Struct, frozen=True):
    title: str
    parent: int
    is_stopped: bool


def find_daemon(disks: Iterable[str], proc: Path = PROC) -> Daemon:
    """Return sbd's state. A disk counts as watched under the same path or another link to the same device.

    Reading another process's title can block, so a worker calls this in a thread. Raises OSError.
    """
    pid, found = _processes(proc)
    if not pid:
        return Daemon(feeding="ceased" if _active_watchers(found.values()) else "unknown")
    if found[pid].is_stopped:
        return Daemon(pid, feeding="ceased")
    children = [each for each in found.values() if each.parent == pid]
    paths = _active_watchers(children)
    is_starting = found[pid].parent in found  # `sbd watch` exits when the watchdog is armed
    follows_cluster = any(each.title.startswith((_PACEMAKER_WATCHER, _COROSYNC_WATCHER)) for each in children)
    return Daemon(
        pid=pid,
        watched=frozenset(disk for disk in disks if os.path.realpath(disk) in paths),
        watchers=len(paths),
        feeding="unknown" if is_starting else "on disks or cluster" if follows_cluster else "on disks",
        follows_pacemaker=any(each.title.startswith(_PACEMAKER_WATCHER) for each in children),
        slots=_watched_slots(children),
    )


def find_usage(proc: Path = PROC) -> Usage | None:
    """Return what the running sbd uses, or None if none runs. Needs root. Raises OSError.

    sbd overwrites its arguments and its environment with its title, so only its watchers and open files show this.
    """
    pid, found = _processes(proc)
    if not pid:
        return None
    children = [each for each in found.values() if each.parent == pid]
    inquisitor = Process(pid, proc)
    open_files = map(os.path.realpath, inquisitor.descriptors())
    ticks = inquisitor.stat().start_ticks
    return Usage(
        disks=tuple(sorted(_active_watchers(children))),
        watchdog=next((path for path in open_files if path.startswith(DEFAULT_WATCHDOG)), ""),
        follows_pacemaker=any(each.title.startswith(_PACEMAKER_WATCHER) for each in children),
        follows_corosync=any(each.title.startswith(_COROSYNC_WATCHER) for each in children),
        started_s=time.time() - time.clock_gettime(time.CLOCK_BOOTTIME) + ticks / os.sysconf("SC_CLK_TCK"),
    )


def _processes(proc: Path) -> tuple[int, dict[int, _Process]]:
    """Return the inquisitor's pid, or 0, and all processes of sbd by pid."""
    found = {pid: each for pid in pids(proc) if (each := _sbd_process(Process(pid, proc)))}
    # A new watcher has the inquisitor's title until it has opened its disk.
    inquisitors = {pid for pid, each in found.items() if each.title.startswith(_INQUISITOR)}
    return min((pid for pid in inquisitors if found[pid].parent not in inquisitors), default=0), found


def _active_watchers(processes: Iterable[_Process]) -> set[str]:
    """Return the real paths of the disks that these processes watch."""
    return {disk for disk, _ in _watched_slots(processes)}


def _watched_slots(processes: Iterable[_Process]) -> frozenset[WatchedSlot]:
    matches = (_WATCHER.match(each.title) for each in processes if not each.is_stopped)
    return frozenset((os.path.realpath(match[1]), int(match[2])) for match in matches if match)


def _sbd_process(process: Process) -> _Process | None:
    """Return the process if it is a living one of sbd. Any user can set a title, so the owner counts."""
    try:
        if process.name() != "sbd" or os.stat(process.folder).st_uid not in (0, os.geteuid()):
            return None
        stat, title = process.stat(), process.arguments()[0]
    except (*GONE, PermissionError):
        return None  # it has ended, or /proc hides it
    return None if stat.has_exited else _Process(title, stat.parent, stat.state in _STOPPED_STATES)
