# SPDX-License-Identifier: GPL-2.0-or-later
"""What workers report about a disk that cannot be written."""

from __future__ import annotations

from msgspec import Struct

from ha.lib.log_events import DiskFailed, DiskRecovered
from ha.lib.machine import Note

WRITE_TIMEOUT_MS = 5_000
"""A write that takes longer counts as failed until it completes, because a dying disk can block it for minutes."""
HANGS = f"a write has not finished within {WRITE_TIMEOUT_MS // 1000} s"
REPAIR = "free disk space, or repair the disk"


class DiskFault(Struct, frozen=True):
    """A file or folder that cannot be written."""

    path: str
    reason: str
    worker: str = ""
    """The worker whose write has failed. Empty if only a check has found the fault."""


class ReadDiskFaults(Struct, frozen=True):
    """A request for this node's faults. The outcome is a tuple of DiskFault."""


def failure_note(node: str, path: str, reason: str, consequence: str) -> Note:
    """Return the log line for a failing disk. The shell also keeps its event for the status (`ha.ipc.disk_files`)."""
    text = f"{node} cannot write {path}: {reason}; {consequence}. {REPAIR.capitalize()}"
    return Note("critical", text, DiskFailed(path, reason))


def recovery_note(node: str, path: str) -> Note:
    """Return the log line that ends the fault of `failure_note`."""
    return Note("notice", f"{node} can write {path} again", DiskRecovered(path))
