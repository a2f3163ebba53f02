# SPDX-License-Identifier: GPL-2.0-or-later
"""Checks in /proc whether one process descends from another."""

from __future__ import annotations

from ha.lib import proc

MAX_GENERATIONS = 64
"""The most parents that are followed."""


def descends(pid: int, ancestor: int) -> bool:
    """Return True if `pid` is `ancestor` or one of its living descendants.

    An orphan has been given a new parent, and no longer counts.
    """
    for _ in range(MAX_GENERATIONS):
        if pid == ancestor:
            return True
        if pid <= 1:
            return False
        pid = _parent(pid)
    return False


def _parent(pid: int) -> int:
    """Return the parent's pid, or 0 if the process does not exist."""
    try:
        return proc.Process(pid).stat().parent
    except proc.GONE:
        return 0
