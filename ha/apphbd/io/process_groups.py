# SPDX-License-Identifier: GPL-2.0-or-later
"""Kills and lists the process groups of external programs. Each program leads its own group.

The parent-death signal is not inherited. So the child of a wrapper script would outlive rmd, and run twice under the
next one. The groups of workers are never killed, because they contain resource agents and resources.
"""

from __future__ import annotations

import contextlib
import os
import signal
from collections.abc import Collection

from ha.lib import proc


def kill_groups(groups: Collection[int]) -> None:
    for group in groups:
        # The group may be empty or not created yet, or contain only processes that this user cannot kill.
        with contextlib.suppress(ProcessLookupError, PermissionError):
            os.killpg(group, signal.SIGKILL)


def members_of(groups: Collection[int]) -> list[int]:
    """Return the pids in these process groups. Without groups /proc is not read, because a takeover is waiting."""
    if not groups:
        return []
    members = []
    for pid in proc.pids():
        with contextlib.suppress(ProcessLookupError):  # it has ended
            if os.getpgid(pid) in groups:
                members.append(pid)
    return members
