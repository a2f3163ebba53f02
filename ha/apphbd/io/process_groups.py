# SPDX-License-Identifier: GPL-2.0-or-later
"""What programs of stanzas have started. Each leads a process group, which keeps its number when the leader has ended.

The parent-death signal is not inherited: without this a wrapper script's child would outlive rmd, and run twice under
the next one. Workers' groups are left alone: agents and resources are to live on.
"""

from __future__ import annotations

import contextlib
import os
import signal
from collections.abc import Collection


def kill_groups(groups: Collection[int]) -> None:
    for group in groups:
        # Empty, or not made yet; or all that is left is another user's, and this node is not root's.
        with contextlib.suppress(ProcessLookupError, PermissionError):
            os.killpg(group, signal.SIGKILL)


def members_of(groups: Collection[int]) -> list[int]:
    """Without groups it costs nothing: the node is silent meanwhile."""
    if not groups:
        return []
    members = []
    for pid in map(int, filter(str.isdigit, os.listdir("/proc"))):
        with contextlib.suppress(ProcessLookupError):  # it has ended
            if os.getpgid(pid) in groups:
                members.append(pid)
    return members
