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
from ha.machine import Arm, Disarm, Effect, Instant, Note, Remote, Send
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


OnEnd = Callable[[Wait, FenceAgentResult, Instant], list[Effect]]


class SelfFencing:
    def __init__(self, watchdogs: Watchdogs) -> None:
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

    def begin(self, order: RunDevice, requester: str, on_end: OnEnd, now: Instant) -> list[Effect]:
        assert order.key not in self._waits
        wait = self._waits[order.key] = Wait(order, requester, on_end, now)
        return self._look(wait, now)

    def heard_ccm(self, event: MembershipEvent, now: Instant) -> list[Effect]:
        view, self._in_doubt = event.view, event.event == "NOT_PRIMARY"
        members = frozenset(view.names()) if view is not None else frozenset()
        if members - self._members:
            self._met_at = now
        self._lost_at.update(dict.fromkeys(self._members - members, now))
        self._members, self._quorate = members, view is not None and view.quorate
        return [effect for wait in list(self._waits.values()) for effect in self._look(wait, now)]

    def fired(self, key: str, now: Instant) -> list[Effect]:
        wait = self._waits.get(key)
        return self._look(wait, now) if wait is not None else []

    def _look(self, wait: Wait, now: Instant) -> list[Effect]:
        target = wait.order.target
        if target in self._members and wait.was_lost:
            return self._end(wait, f"{target} is a member again", now)
        wait_ms = self._watchdogs.wait_ms(target)
        if not wait_ms:
            return self._end(wait, f"the watchdog of {target} is not known to be active", now)
        if not self._quorate:
            return self._end(wait, f"cannot rely on the watchdog of {target} without quorum", now)
        if target in self._members:
            told = Send(Remote(target, "stonithd"), ResetYourself(reason=f"{wait.order.action} requested"))
            return [told, Arm(f"{TIMER} {wait.order.key}", now + REPEAT_MS)]
        due = max(self._lost_at.get(target, 0), self._met_at) + wait_ms
        if now >= due and not self._in_doubt:
            return self._end(wait, "", now)
        text = f"waiting {due - now} ms for the watchdog of {target} to reset it"
        said: list[Effect] = [] if wait.was_lost else [Note("notice", text)]
        wait.was_lost = True
        # In doubt others may have let it in just now: ccm's next word decides.
        return [*said, Arm(f"{TIMER} {wait.order.key}", due)] if now < due else said

    def _end(self, wait: Wait, failure: str, now: Instant) -> list[Effect]:
        del self._waits[wait.order.key]
        rc = FAILURE if failure else SUCCESS
        result = FenceAgentResult(ok=not failure, rc=rc, reason=failure, exec_ms=now - wait.begun)
        return [Disarm(f"{TIMER} {wait.order.key}"), *wait.on_end(wait, result, now)]
