# SPDX-License-Identifier: GPL-2.0-or-later
"""The policy engine and the transition engine run on the DC only: rmd starts and stops them at its word."""

from __future__ import annotations

from typing import TYPE_CHECKING

from ha.crm.core.context import Context
from ha.rmd.msg import StartWorker, StopWorker

if TYPE_CHECKING:
    from ha.crm.core.crmd import Crmd

ENGINES = ("pengine", "tengine")
REPEAT_MS = 1_000


class Engines:
    def __init__(self, crmd: Crmd) -> None:
        self.crmd = crmd
        self.context: Context = crmd.context

    def start(self) -> None:
        """Until both are linked."""
        if not self.crmd.election.is_dc:
            return
        missing = [worker for worker in ENGINES if worker not in self.context.linked]
        for worker in missing:
            self.context.send("rmd", StartWorker(worker=worker))
        if missing:
            self.context.arm("engines/start", REPEAT_MS)

    def stop(self) -> None:
        for worker in ENGINES:
            self.context.send("rmd", StopWorker(worker=worker))

    def stop_needless(self, *workers: str) -> None:
        """Engines of a time when this node was DC: its crmd may have died since."""
        if self.crmd.election.leader and not self.crmd.election.is_dc:
            for worker in workers:
                if worker in self.context.linked:
                    self.context.send("rmd", StopWorker(worker=worker))
