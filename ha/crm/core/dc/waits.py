# SPDX-License-Identifier: GPL-2.0-or-later
"""Describes for an operator what the DC is waiting for (guarantee: explanation).

The CIB shows what should happen, but not why it has not happened yet. Waits that always end within a moment, such as a
scheduler run or a write, are left out.
"""

from __future__ import annotations

from collections.abc import Iterator
from itertools import chain, islice
from operator import itemgetter

from ha.crm.core.dc.fencing import Fencing
from ha.crm.core.dc.recovery import Recovery
from ha.crm.core.dc.shared_parts import SharedParts
from ha.crm.core.dc.start_guard import StartGuard
from ha.crm.core.dc.triggers import Demand
from ha.crm.core.member.local_state import LocalState
from ha.crm.model.stalls import operation_wait
from ha.crm.msg import RunningAction
from ha.lib.machine import Instant

MAX_WAITS = 10
MAX_RUNNING = 64


class Waits:
    def __init__(
        self, local: LocalState, shared: SharedParts, recovery: Recovery, fencing: Fencing, guard: StartGuard
    ) -> None:
        self._membership, self._cold_start = local.membership, local.cold_start
        self._status, self._joins, self._triggers = shared.status, shared.joins, shared.triggers
        self._actions = shared.actions
        self._recovery, self._fencing, self._guard = recovery, fencing, guard

    def describe(self, now: Instant) -> tuple[str, ...]:
        """Return one sentence for each of the first MAX_WAITS waits, with causes before their consequences."""
        found = chain(self._for_nodes(now), self._for_fencing(), self._for_retry(now), self._for_agents())
        first = tuple(islice(found, MAX_WAITS))
        return (*first, "and more") if next(found, "") else first

    def running(self, now: Instant) -> tuple[RunningAction, ...]:
        """Return up to MAX_RUNNING of the operations that have no result yet, the oldest first."""
        return tuple(
            RunningAction(
                resource_id=each.resource.id, operation=each.operation, interval_ms=each.interval_ms, node=node,
                age_ms=now - since, timeout_ms=each.timeout_ms,
            )
            for since, node, each in sorted(islice(self._actions.operations(), MAX_RUNNING), key=itemgetter(0))
        )  # fmt: skip

    def _for_nodes(self, now: Instant) -> Iterator[str]:
        if wait_ms := self._cold_start.remaining_ms(self._status.copy.cluster_nodes):
            names = ", ".join(self._cold_start.unseen_nodes(self._status.copy.cluster_nodes))
            yield f"{names} may still be starting: nothing is decided for up to {_seconds(wait_ms)} (initdead)"
        for node, deadline in sorted(self._recovery.deadlines.items()):
            yield f"the takeover grace of {node} ends in {_seconds(deadline - now)}"
        for node in self._membership.members:
            if node in self._joins.waiting_postponed():
                yield f"{node} had a promoted instance when it was fenced, and joins after the recovery"
            elif now >= self._joins.deadline and not self._joins.is_confirmed(node):
                yield f"{node} is a member but has not joined the DC: run `ha status` there"

    def _for_fencing(self) -> Iterator[str]:
        targets = {each.message.target: each.message.action for each in self._fencing.requests.values()}
        for node, action in targets.items():
            yield f"{node} is being {'unfenced' if action == 'on' else 'fenced'}"
        for node in sorted(self._fencing.failed_attempts.keys() - targets.keys()):
            yield f"fencing of {node} failed and is being retried"

    def _for_retry(self, now: Instant) -> Iterator[str]:
        if self._triggers.delayed_until > now:
            yield f"transition-delay ends in {_seconds(self._triggers.delayed_until - now)}"
        if self._triggers.demand is Demand.BACKING_OFF:
            yield from self._guard.refusals or [f"{self._triggers.reason}; it is tried again"]

    def _for_agents(self) -> Iterator[str]:
        for _, node, each in self._actions.operations():
            yield operation_wait(each.operation, each.resource.id, node, each.timeout_ms)


def _seconds(time_ms: int) -> str:
    """Format a time in whole seconds, rounded up, so that a running wait never shows as 0 s."""
    return f"{-(-time_ms // 1000)} s"
