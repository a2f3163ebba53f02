# SPDX-License-Identifier: GPL-2.0-or-later
"""Passes a program's TryChecks to lrmd, and the outcomes back. The DC learns nothing of them."""

from __future__ import annotations

from ha.crm.core.member.context import Context
from ha.crm.core.member.request_router import Call, RequestRouter
from ha.crm.msg import ChecksTried, TryChecks
from ha.lrm.msg import CheckOutcome, CheckTrialsEnded, RunCheckTrials

MAX_PENDING = 16


class CheckTrials:
    def __init__(self, context: Context, router: RequestRouter) -> None:
        self._context, self._router = context, router
        self._pending: dict[int, Call] = {}
        """By serial. lrmd answers each in time, or else it is restarted."""

    def begin(self, call: Call, request: TryChecks) -> None:
        if not self._context.is_linked("lrmd"):
            self._answer(call, failure="lrmd is not running")
        elif len(self._pending) >= MAX_PENDING:
            self._answer(call, failure="too many other checks are being tried")
        else:
            serial = self._context.next_serial()
            self._pending[serial] = call
            run = RunCheckTrials(serial=serial, trials=request.trials, within_ms=request.within_ms)
            self._context.send_to_worker("lrmd", run)

    def on_ended(self, message: CheckTrialsEnded) -> None:
        if (call := self._pending.pop(message.serial, None)) is not None:
            self._answer(call, message.outcomes)

    def on_unlinked(self, worker: str) -> None:
        while worker == "lrmd" and self._pending:
            self._answer(self._pending.popitem()[1], failure="lrmd has exited")

    def _answer(self, call: Call, outcomes: tuple[CheckOutcome, ...] = (), failure: str = "") -> None:
        self._router.answer(call, ChecksTried(request_id=call.request.request_id, outcomes=outcomes, failure=failure))
