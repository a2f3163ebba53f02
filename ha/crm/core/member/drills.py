# SPDX-License-Identifier: GPL-2.0-or-later
"""This node's share of `ha resource drill`: it gives a plan to lrmd, and keeps the report until the caller fetches it.

A drill may take minutes, and a forwarded request only seconds. So the caller repeats its request without the plan.
"""

from __future__ import annotations

from ha.crm.core.member.context import Context
from ha.crm.msg import DrillProgress, FollowDrill
from ha.lrm.msg import DrillEnded, RunDrill

MAX_DRILLS = 8


class Drills:
    def __init__(self, context: Context) -> None:
        self._context = context
        self._ends: dict[str, DrillEnded | None] = {}
        """By the id of each drill, oldest first. None while lrmd has not answered."""

    def follow(self, request: FollowDrill) -> DrillProgress:
        if request.plan and self._context.is_linked("lrmd"):
            if len(self._ends) == MAX_DRILLS:
                del self._ends[next(iter(self._ends))]
            self._ends[request.drill] = None
            order = RunDrill(drill=request.drill, plan=request.plan, timeout_ms=request.timeout_ms)
            self._context.send_to_worker("lrmd", order)
        if request.drill not in self._ends:
            failure = "its lrmd is down" if request.plan else "its crmd has restarted, or has too many drills"
            return DrillProgress(request_id=request.request_id, failure=failure)
        if (end := self._ends[request.drill]) is None:
            return DrillProgress(request_id=request.request_id)
        del self._ends[request.drill]
        return DrillProgress(
            request_id=request.request_id, report=end.report, failure=end.failure, is_interrupted=end.is_interrupted
        )

    def on_ended(self, message: DrillEnded) -> None:
        if message.drill in self._ends:
            self._ends[message.drill] = message

    def on_unlinked(self, worker: str) -> None:
        for drill in [drill for drill, end in self._ends.items() if end is None and worker == "lrmd"]:
            self._ends[drill] = DrillEnded(drill=drill, failure="its lrmd has restarted", is_interrupted=True)
