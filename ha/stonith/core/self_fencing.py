# SPDX-License-Identifier: GPL-2.0-or-later
"""Fences by the target's own watchdog: nobody acts here, one waits until it must have acted (docs/internals/timing.md).

    a member ──told to reset itself──► lost ──its wait is over──► fenced
                                         │
                                         └── it is back, we lost our quorum, or its watchdog is not known: failed

The wait counts from when any member of the view last had the node: where partitions meet it begins anew. Only a
partition with quorum may wait: the lease of a node without one runs out, and of two halves without, neither may take
the other for reset.
"""

from __future__ import annotations

from collections.abc import Callable

from msgspec import Struct

from ha.ccm.msg import MembershipEvent
from ha.machine import Instant, Outbox, Remote
from ha.stonith.core.watchdogs import Watchdogs
from ha.stonith.model.execution import FAILURE, SUCCESS, FenceAgentResult
from ha.stonith.msg import ResetYourself, RunDevice

REPEAT_MS = 1_000
TIMER = "watchdog"


class Wait(Struct, eq=False):
    order: RunDevice
    requester: str
    on_end: OnEnd
    begun: Instant
    was_lost: bool = False


OnEnd = Callable[[Wait, FenceAgentResult], None]


class SelfFencing:
    def __init__(self, outbox: Outbox, watchdogs: Watchdogs) -> None:
        self._outbox = outbox
        self._watchdogs = watchdogs
        self._waits: dict[str, Wait] = {}
        self._members: frozenset[str] = frozenset()
        self._quorate = False
        self._in_doubt = False
        self._lost_at: dict[str, Instant] = {}
        self._met_at: Instant = 0
        """When somebody came last, who may have had a node in his view until then."""

    def find(self, key: str) -> Wait | None:
        return self._waits.get(key)

    def begin(self, order: RunDevice, requester: str, on_end: OnEnd) -> None:
        assert order.key not in self._waits
        wait = self._waits[order.key] = Wait(order, requester, on_end, self._outbox.now)
        self._look(wait)

    def heard_ccm(self, event: MembershipEvent) -> None:
        view, self._in_doubt = event.view, event.event == "NOT_PRIMARY"
        members = frozenset(view.names()) if view is not None else frozenset()
        if members - self._members:
            self._met_at = self._outbox.now
        self._lost_at.update(dict.fromkeys(self._members - members, self._outbox.now))
        self._members, self._quorate = members, view is not None and view.quorate
        for wait in list(self._waits.values()):
            self._look(wait)

    def fired(self, key: str) -> None:
        wait = self._waits.get(key)
        if wait is not None:
            self._look(wait)

    def _look(self, wait: Wait) -> None:
        target = wait.order.target
        if target in self._members and wait.was_lost:
            self._end(wait, f"{target} is a member again")
            return
        wait_ms = self._watchdogs.wait_ms(target)
        if not wait_ms:
            self._end(wait, f"the watchdog of {target} is not known to be active")
            return
        if not self._quorate:
            self._end(wait, f"cannot rely on the watchdog of {target} without quorum")
            return
        if target in self._members:
            self._outbox.send(Remote(target, "stonithd"), ResetYourself(reason=f"{wait.order.action} requested"))
            self._outbox.arm_in(f"{TIMER} {wait.order.key}", REPEAT_MS)
            return
        due = max(self._lost_at.get(target, 0), self._met_at) + wait_ms
        if self._outbox.now >= due and not self._in_doubt:
            self._end(wait, "")
            return
        text = f"waiting {due - self._outbox.now} ms for the watchdog of {target} to reset it"
        if not wait.was_lost:
            self._outbox.log("notice", text)
        wait.was_lost = True
        # In doubt others may have let it in just now: ccm's next word decides.
        if self._outbox.now < due:
            self._outbox.arm_at(f"{TIMER} {wait.order.key}", due)

    def _end(self, wait: Wait, failure: str) -> None:
        del self._waits[wait.order.key]
        rc = FAILURE if failure else SUCCESS
        result = FenceAgentResult(ok=not failure, rc=rc, reason=failure, exec_ms=self._outbox.now - wait.begun)
        self._outbox.disarm(f"{TIMER} {wait.order.key}")
        wait.on_end(wait, result)
