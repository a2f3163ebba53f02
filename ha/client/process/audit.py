# SPDX-License-Identifier: GPL-2.0-or-later
"""Lets programs that are not workers write to the cluster's log."""

from __future__ import annotations

import time

from ha.ipc.journal import Journal
from ha.lib.log_events import LogEvent
from ha.lib.machine import Level
from ha.root import Root


class AuditLog:
    """Sends log lines to logd without blocking. While logd is down, they are kept until the next `write` or `flush`."""

    def __init__(self, root: Root, program: str) -> None:
        self._journal = Journal(program, root.node_name(), root)

    def write(self, text: str, event: LogEvent | None = None, level: Level = "notice") -> None:
        self._journal.write(level, text, time.clock_gettime_ns(time.CLOCK_BOOTTIME) // 1_000_000, event)

    def flush(self) -> None:
        self._journal.flush()

    def close(self) -> None:
        self._journal.close()
