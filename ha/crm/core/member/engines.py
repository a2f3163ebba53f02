# SPDX-License-Identifier: GPL-2.0-or-later
"""Has rmd start the scheduler (pengine) and the transition engine (tengine) on the DC, and stop them elsewhere."""

from __future__ import annotations

from ha.crm.core.member.context import Context
from ha.crm.core.member.role import Role
from ha.rmd.msg import StartWorker, StopWorker

ENGINES = ("pengine", "tengine")
START_RETRY_MS = 1_000


class Engines:
    def __init__(self, context: Context, role: Role) -> None:
        self._context, self._role = context, role

    def start(self) -> None:
        """On the DC, request each engine that is not connected, and retry until both are."""
        if not self._role.is_dc:
            return
        missing = [worker for worker in ENGINES if not self._context.is_linked(worker)]
        for worker in missing:
            self._context.send_to_worker("rmd", StartWorker(worker=worker))
        if missing:
            self._context.arm_in("engines/start", START_RETRY_MS)

    def stop(self) -> None:
        for worker in ENGINES:
            self._context.send_to_worker("rmd", StopWorker(worker=worker))

    def stop_leftovers(self, *workers: str) -> None:
        """Stop these engines if another node is the DC. They remain when a crmd dies while it is the DC."""
        if self._role.dc_node and not self._role.is_dc:
            for worker in filter(self._context.is_linked, workers):
                self._context.send_to_worker("rmd", StopWorker(worker=worker))
