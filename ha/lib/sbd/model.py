# SPDX-License-Identifier: GPL-2.0-or-later
"""The state of the local sbd daemon."""

from __future__ import annotations

from typing import Literal, TypeAlias

from msgspec import Struct

Feeding: TypeAlias = Literal["on disks", "on disks or cluster", "ceased", "unknown"]
"""When sbd feeds the watchdog.

on disks             only while it can read enough of its disks
on disks or cluster  also without them, while its watchers of corosync and Pacemaker find the node healthy
ceased               no more: the inquisitor is stopped, or was killed and has left its watchers behind
unknown              sbd does not run, or has not armed the watchdog yet
"""
WatchedSlot: TypeAlias = tuple[str, int]
"""The real path of a disk, and the number of the slot that a watcher reads there."""


class Daemon(Struct, frozen=True):
    """The state of the local sbd daemon. The default stands for none."""

    pid: int = 0
    """The inquisitor's pid; 0 if there is none."""
    watched: frozenset[str] = frozenset()
    """Those of the requested disks that an active watcher reads."""
    watchers: int = 0
    """The number of active watchers, also of other disks."""
    feeding: Feeding = "unknown"
    follows_pacemaker: bool = False
    slots: frozenset[WatchedSlot] = frozenset()
    """The slots of all active watchers."""


class Usage(Struct, frozen=True):
    """What a running sbd uses. Its file may have changed since it started."""

    disks: tuple[str, ...] = ()
    """The real paths of the disks that have a watcher, also one that hangs."""
    watchdog: str = ""
    """The device that it holds open; "" for none."""
    follows_pacemaker: bool = False
    follows_corosync: bool = False
    started_s: float = 0
    """The Unix time of its start."""


def disks_needed(count: int) -> int:
    """Return how many of its disks sbd must read to feed the watchdog: two of three, or else one."""
    return 2 if count > 2 else 1
