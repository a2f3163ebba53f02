# SPDX-License-Identifier: GPL-2.0-or-later
"""The I/O adapter that reads this node's disk faults for a report."""

from __future__ import annotations

from functools import partial

from ha.ipc.disk_files import read_faults
from ha.ipc.disks import REPAIR, ReadDiskFaults
from ha.ipc.log_limits import Trouble
from ha.shell.loop import Loop


class DiskCheck:
    """Serves ReadDiskFaults, and logs a fault that no worker has run into yet."""

    requests: tuple[type, ...] = (ReadDiskFaults,)

    def __init__(self) -> None:
        self._trouble = Trouble()

    def open(self, loop: Loop) -> None:
        self._loop = loop

    def execute(self, operation: str, request: object) -> None:
        self._loop.threads.run(partial(read_faults, self._loop.root), partial(self._on_read, operation))

    def close(self) -> None:
        """There is nothing to release."""

    def _on_read(self, operation: str, outcome: object) -> None:
        assert isinstance(outcome, tuple), outcome
        unlogged = [each for each in outcome if not each.worker]
        if not unlogged:
            self._trouble.is_over()
        elif self._trouble.goes_on(self._loop.now()):
            text = f"{self._loop.node} cannot write {unlogged[0].path}: {unlogged[0].reason}. {REPAIR.capitalize()}"
            self._loop.note("critical", text)
        self._loop.finish(operation, outcome)
