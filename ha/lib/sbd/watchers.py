# SPDX-License-Identifier: GPL-2.0-or-later
"""Finds a running sbd daemon and the disks that it watches, by the titles of its processes.

sbd's main process, the inquisitor, feeds the watchdog and forks one watcher per disk. A watcher sets its title only
after it has opened the disk and found its node's slot, and exits when a read fails. If the disk hangs, the watcher
cannot exit: it keeps its title, and sleeps uninterruptibly in io_destroy until the read ends. So does `sbd dump`.

Rule. A watcher has its disk unless it is stopped or stays in that sleep. The disk itself is never touched here.

Source: sbd 1.5.2, sbd-inquisitor.c and sbd-md.c.
"""

from __future__ import annotations

import os
import re
import time
from collections.abc import Collection, Iterable, Mapping
from itertools import pairwise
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
_UNINTERRUPTIBLE = "D"
HANG_S = 2.0
"""A process hangs if it sleeps uninterruptibly for this long. A read of a working disk may do that for a moment."""
_POLL_S = 0.05


class _Process(Struct, frozen=True):
    title: str
    parent: int
    is_stopped: bool
    is_waiting: bool
    """It was in an uninterruptible sleep."""
    disks: frozenset[str]
    """The real paths of the disks that a watcher or a command such as `sbd dump` reads."""


def find_daemon(disks: Iterable[str], proc: Path = PROC) -> Daemon:
    """Return sbd's state. A disk counts as watched under the same path or another link to the same device.

    This blocks for HANG_S if a disk hangs, and reading a title can block too. A worker calls it in a thread. Raises
    OSError.
    """
    pid, found = _processes(proc)
    if not pid:
        return Daemon(feeding="ceased" if _active_watchers(found.values()) else "unknown")
    if found[pid].is_stopped:
        return Daemon(pid, feeding="ceased")
    children = {key: each for key, each in found.items() if each.parent == pid}
    hanging = _hanging({key: each for key, each in children.items() if each.disks}, proc)
    working = [each for key, each in children.items() if key not in hanging]
    titles = [each.title for each in children.values()]
    paths = _active_watchers(working)
    is_starting = found[pid].parent in found  # `sbd watch` exits when the watchdog is armed
    follows_cluster = any(title.startswith((_PACEMAKER_WATCHER, _COROSYNC_WATCHER)) for title in titles)
    return Daemon(
        pid=pid,
        watched=frozenset(disk for disk in disks if os.path.realpath(disk) in paths),
        watchers=len(paths),
        feeding="unknown" if is_starting else "on disks or cluster" if follows_cluster else "on disks",
        follows_pacemaker=any(title.startswith(_PACEMAKER_WATCHER) for title in titles),
        slots=_watched_slots(working),
    )


def hanging_disks(disks: Collection[str], proc: Path = PROC) -> set[str]:
    """Return those of these disks on which a process of sbd hangs. Blocks for up to HANG_S. Raises OSError."""
    paths = {disk: os.path.realpath(disk) for disk in disks}
    readers = {pid: each for pid, each in _processes(proc)[1].items() if each.disks.intersection(paths.values())}
    # A command with several disks does not show which of them hangs.
    hanging = _hanging({pid: each for pid, each in readers.items() if len(each.disks) == 1}, proc)
    return {disk for disk, path in paths.items() if any(path in readers[pid].disks for pid in hanging)}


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


def _hanging(processes: Mapping[int, _Process], proc: Path) -> set[int]:
    """Return the pids of those processes that stay in an uninterruptible sleep for HANG_S."""
    waiting, end = {pid for pid, each in processes.items() if each.is_waiting}, time.monotonic() + HANG_S
    while waiting and time.monotonic() < end:
        time.sleep(_POLL_S)
        waiting = {pid for pid in waiting if _is_waiting(Process(pid, proc))}
    return waiting


def _is_waiting(process: Process) -> bool:
    try:
        return process.stat().state == _UNINTERRUPTIBLE
    except GONE:
        return False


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
        stat, words = process.stat(), process.arguments()
    except (*GONE, PermissionError):
        return None  # it has ended, or /proc hides it
    if stat.has_exited:
        return None
    watcher = _WATCHER.match(words[0])
    disks = [watcher[1]] if watcher else [disk for option, disk in pairwise(words) if option == "-d"]
    return _Process(
        title=words[0],
        parent=stat.parent,
        is_stopped=stat.state in _STOPPED_STATES,
        is_waiting=stat.state == _UNINTERRUPTIBLE,
        disks=frozenset(map(os.path.realpath, disks)),
    )
