# SPDX-License-Identifier: GPL-2.0-or-later
"""Finds out what the DC is waiting for without any progress.

A *hold* is something that the DC waits for and that has no deadline of its own. An operation that a member has
accepted, a fencing, a takeover grace, transition-delay and the wait for booting nodes are not holds. Each hold has a
mark that changes with any progress, such as the number of actions that a member has acknowledged. A hold whose mark
stays the same for the time in `ha.cib.model.patience` is a *stall*.

Time is counted in ticks, so a pause of this node does not count against another.
"""

from __future__ import annotations

from collections import Counter, deque
from collections.abc import Iterator

from msgspec import Struct

from ha.cib.model.patience import allowance_ms, patience_ms
from ha.crm.core.dc.cleanups import Cleanups
from ha.crm.core.dc.courier import Courier
from ha.crm.core.dc.fenced_peer import FencedPeer
from ha.crm.core.dc.fencing import Fencing
from ha.crm.core.dc.shared_parts import SharedParts
from ha.crm.core.dc.start_guard import StartGuard
from ha.crm.core.dc.triggers import Demand, Run
from ha.crm.core.member.local_state import LocalState
from ha.crm.model import stalls as causes
from ha.crm.msg import Stall
from ha.lib.machine import Instant

TICK_MS = 1_000
OWN_WORKERS = ("heartbeat", "ccm", "cib", "pengine", "tengine")
RESTARTS, RESTARTS_WITHIN_MS = 3, 60_000
"""With this many restarts of OWN_WORKERS, this node is the likely cause of any stall."""


class Hold(Struct):
    cause: str
    node: str
    mark: object
    limit_ms: int
    """The time without progress after which it is a stall."""
    waited_ms: int = 0


class Stalls:
    def __init__(
        self, local: LocalState, shared: SharedParts, courier: Courier, guard: StartGuard, fencing: Fencing,
        fenced_peer: FencedPeer, cleanups: Cleanups,
    ) -> None:  # fmt: skip
        self._context, self._membership, self._cold_start = local.context, local.membership, local.cold_start
        self._cib, self._status, self._joins, self._actions = shared.cib, shared.status, shared.joins, shared.actions
        self._triggers, self._transition, self._fail_counts = shared.triggers, shared.transition, shared.fail_counts
        self._courier, self._guard, self._fencing = courier, guard, fencing
        self._fenced_peer, self._cleanups = fenced_peer, cleanups
        self._holds: dict[tuple[str, str], Hold] = {}
        self._acknowledged: Counter[str] = Counter()
        self._results = self._requests = 0
        """How many results pengine has sent, and how many actions tengine has requested."""
        self._restarts: deque[Instant] = deque(maxlen=RESTARTS)

    @property
    def patience_ms(self) -> int:
        return patience_ms(self._context.settings.deadtime_ms) + allowance_ms(self._cib.size_bytes)

    @property
    def is_own_node_unstable(self) -> bool:
        return len(self._restarts) == RESTARTS and self._context.now - self._restarts[0] < RESTARTS_WITHIN_MS

    def on_unlinked(self, worker: str) -> None:
        if worker in OWN_WORKERS:
            self._restarts.append(self._context.now)

    def on_acknowledged(self, node: str) -> None:
        self._acknowledged[node] += 1

    def on_scheduled(self) -> None:
        self._results += 1

    def on_action_request(self) -> None:
        self._requests += 1

    def reset(self) -> None:
        self._holds = {}

    def on_tick(self) -> None:
        """Add TICK_MS to each hold that has made no progress since the last tick, and forget the others."""
        earlier, self._holds = self._holds, {}
        for key, hold in self._current_holds():
            if key in earlier and earlier[key].mark == hold.mark:
                hold.waited_ms = earlier[key].waited_ms + TICK_MS
            self._holds[key] = hold

    def overdue(self, extra_ms: int = 0) -> list[Hold]:
        """Return the holds that have been stalls for at least `extra_ms`."""
        return [hold for hold in self._holds.values() if hold.waited_ms >= hold.limit_ms + extra_ms]

    def describe(self) -> tuple[Stall, ...]:
        """Return the stalls, followed by the lagging members."""
        blocked_ms = self._cib.waiting.blocked_ms if self._cib.waiting else 0
        return (
            *(
                Stall(cause=each.cause, node=each.node, for_ms=each.waited_ms if each.limit_ms else blocked_ms)
                for each in self.overdue()
            ),
            *(Stall(cause=causes.LAGGING, node=node, for_ms=0) for node in self._cib.lagging),
        )

    def _current_holds(self) -> Iterator[tuple[tuple[str, str], Hold]]:
        """Yield each hold with its identity. The DC's own workers share one, so that they cannot take turns."""
        if cause := self._own_cause():
            # Workers that keep restarting repeat the early steps for ever.
            early_steps = None if self.is_own_node_unstable else (self._results, self._cib.completed_requests)
            mark = self._requests, early_steps
            yield ("", ""), Hold(cause, self._context.node, mark, self.patience_ms)
        for hold in (*self._of_replication(), *(() if self._membership.is_in_doubt else self._of_members())):
            yield (hold.cause, hold.node), hold

    def _own_cause(self) -> str:
        """Return what the DC waits for on its own node, or "" if nothing, or only something with a deadline."""
        triggers = self._triggers
        is_due, has_actions = triggers.demand is Demand.DUE, bool(self._actions.by_key)
        if self._membership.is_in_doubt:
            return causes.MEMBERSHIP if is_due or has_actions or self._cib.pending_writes else ""
        if self._cib.pending_queries or not self._cib.all_writes_published():
            return "" if self._cib.is_blocked else causes.CIB
        if has_actions or self._fencing.requests or self._fenced_peer.delays_scheduling:
            return ""
        if self._transition.id is not None or (is_due and not self._context.is_linked("tengine")):
            return causes.TENGINE
        if triggers.run is not Run.NONE or (is_due and not self._context.is_linked("pengine")):
            return causes.PENGINE
        is_delayed = (
            triggers.delayed_until > self._context.now
            or self._cold_start.remaining_ms(self._status.copy.cluster_nodes) > 0
            or self._fail_counts.delays_scheduling
            or self._cleanups.delays_scheduling
        )
        return causes.UNKNOWN if is_due and not is_delayed else ""

    def _of_replication(self) -> Iterator[Hold]:
        """Yield what cib has reported. It has timed these itself."""
        waiting = self._cib.waiting
        if waiting is None or not self._cib.is_blocked:
            return
        yield from (Hold(causes.REPLICATION, node, None, 0) for node in waiting.stalled)
        if not waiting.stalled and waiting.blocked_ms >= 2 * self.patience_ms:
            yield Hold(causes.STORAGE, self._context.node, None, 0)

    def _of_members(self) -> Iterator[Hold]:
        if not self._cib.is_loaded:
            return  # no member can join before that
        busy = {self._status.copy.router_of(node) for _, node, _ in self._actions.operations()}
        for node in self._membership.members:
            is_joined = self._joins.is_confirmed(node)
            is_gone = not is_joined or self._membership.is_reported_down(node)
            if self._courier.has_actions_for(node) or (is_gone and node in busy):
                yield Hold(causes.ACTION, node, self._acknowledged[node], self.patience_ms)
            if node in self._guard.awaited and not is_joined:
                yield Hold(causes.JOIN, node, None, self.patience_ms)
