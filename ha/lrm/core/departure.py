# SPDX-License-Identifier: GPL-2.0-or-later
"""Everything is stopped at rmd's order, when the crmd can no longer do it (P1).

The CIB tells what has to wait for what. The rest stops at the same time, so that all is over within the takeover grace.
Of what it does not know the latest started resource is stopped first, one after another: a start is ordered only when
those it has to wait for have ended, so dependencies hold in the reverse order. Each stop has its timeout. One that
fails is tried once more when all others are stopped; what fails again is told.

What is not known to be stopped is stopped: agents take a stop of what does not run for a success. Fence devices run
nowhere.
"""

from __future__ import annotations

from collections.abc import Mapping
from graphlib import TopologicalSorter

from msgspec.structs import replace

from ha.cib.model.stop_chain import StopOrder
from ha.lrm.core.jobs import DEFAULT_TIMEOUT_MS, Jobs
from ha.lrm.core.peers import RMD
from ha.lrm.core.queue import ResourceQueue
from ha.lrm.core.requests import Requests
from ha.lrm.core.resources import Resources
from ha.lrm.core.slots import Slots
from ha.lrm.model import codes
from ha.lrm.model.execution import ReadStopOrder
from ha.lrm.msg import (
    ARRIVES_FROM,
    OF_ONE_OPERATION,
    OperationResult,
    RunOperation,
)
from ha.machine import Execute, Outbox
from ha.rmd.msg import ResourcesStopped

ORDER_TIMER, ORDER_WAIT_MS = "stop order", 1_500
"""Until the CIB is read: what the grace allows for a worker that hangs (docs/internals/timing.md)."""

REFUSAL = "this node is leaving the cluster and stopping its resources"

CHANGES_STATE = frozenset(
    {"start", "stop", "promote", "demote", "monitor", "migrate_to", "migrate_from", "reload", "reload-agent"}
)
"""Operations after which it is known whether a resource runs."""

OURS = "0:0:0:00000000-0000-0000-0000-000000000000"
"""The transition key of the LRM's own orders: of no transition, and 0 is what they are to end with. Without a key the
scheduler would take their results for failures."""


class Departure:
    def __init__(self, outbox: Outbox, resources: Resources, slots: Slots, jobs: Jobs, requests: Requests) -> None:
        self._outbox = outbox
        self._resources = resources
        self._slots = slots
        self._jobs = jobs
        self._requests = requests
        self._begun = False
        self._is_waiting = False
        self._order = StopOrder()
        self._active: list[str] = []
        """What was to be stopped in the beginning, in the order of the starts."""
        self._round: TopologicalSorter[str] | None = None
        self._left: set[str] = set()
        """Of this round."""
        self._stopping: list[str] = []
        self._is_second_round = False
        self._failed: list[str] = []

    def before_cleanup(self, resource_id: str) -> None:
        queue = self._resources.queues.get(resource_id)
        if queue is None or (resource_id in self._resources.fallback_stops and queue.last is None):
            return
        if may_be_active(queue):
            self._resources.save_fallback_stop(_order(queue, "stop"))
        else:
            self._resources.discard_fallback_stop(resource_id)

    def begin(self) -> None:
        """StopResources has come; repeated, it is answered when all is done."""
        if self._begun:
            if not (self._is_waiting or self._round is not None):
                self._answer()
            return
        self._begun = self._is_waiting = True
        for name in self._resources.with_unknown_state():
            self._resources.queue_for(self._resources.fallback_stops[name].resource)
        active = sorted(
            (queue for queue in self._resources.queues.values() if may_be_active(queue)),
            key=lambda queue: (_started_by_call(queue), queue.resource.id),
        )
        self._active = [queue.resource.id for queue in active]
        self._outbox.log("warning", f"stopping {len(active)} resources: rmd is taking this node out of the cluster")
        self._requests.refuse_all(REFUSAL)
        for queue in active:
            self._requests.make_way(queue)
        if active:
            self._outbox.emit(Execute("stop-order", ReadStopOrder()))
            self._outbox.arm_in(ORDER_TIMER, ORDER_WAIT_MS)
            return
        self.wait_no_longer()

    def ordered(self, order: StopOrder | OSError) -> None:
        """The CIB is read. A migration to this node gets the rest of the wait to reach it: else its stop would find
        nothing to break off (P1)."""
        if not self._is_waiting:
            return
        if isinstance(order, OSError):
            self._outbox.log(
                "warning",
                f"stopping resources one at a time, because their ordering constraints cannot be read: {order}",
            )
            return
        self._order = order
        queues = [self._resources.queues[name] for name in self._active]
        is_one_expected = any(queue.last is not None and ARRIVES_FROM in queue.last.meta for queue in queues)
        if not is_one_expected:
            self.wait_no_longer()

    def wait_no_longer(self) -> None:
        if not self._is_waiting:
            return
        self._is_waiting = False
        self._begin_round(self._active, self._order.waits_for)
        self.proceed()

    def _begin_round(self, names: list[str], waits_for: Mapping[str, list[str]]) -> None:
        self._round, self._left = TopologicalSorter(waits_for), set(names)
        unknown: list[str] = []
        for name in reversed(names):
            primitive = name.partition(":")[0]
            if primitive not in waits_for:
                self._round.add(name, *unknown[-1:])
                unknown.append(name)
            elif name != primitive:  # an instance of a unique clone
                self._round.add(name, *waits_for[primitive])
                self._round.add(primitive, name)
        self._round.prepare()

    def proceed(self) -> None:
        """Some operation has ended."""
        if self._round is None:
            return
        for name in list(filter(self._is_idle, self._stopping)):
            self._stopping.remove(name)
            self._round.done(name)
            if may_be_active(self._resources.queues[name]):
                self._failed.append(name)
        while ready := self._round.get_ready():
            for name in ready:
                if name in self._left:
                    self._stop(self._resources.queues[name])
                else:
                    self._round.done(name)
        if self._stopping:
            self._jobs.start_ready()
        else:
            self._end_round()

    def _end_round(self) -> None:
        if self._is_second_round or not self._failed:
            self._round = None
            self._answer()
            return
        again, self._failed, self._is_second_round = self._failed, [], True
        self._begin_round(again[::-1], {})
        self.proceed()

    @property
    def has_begun(self) -> bool:
        return self._begun

    def _is_idle(self, resource_id: str) -> bool:
        queue = self._resources.queues.get(resource_id)
        return queue is None or (queue.running is None and not queue.waiting)

    def _stop(self, queue: ResourceQueue) -> None:
        name = queue.resource.id
        kept = self._resources.fallback_stops.get(name) if queue.last is None else None
        timeouts_ms = self._order.timeouts_ms.get(name.partition(":")[0], {})
        for operation in _operations_to_stop(queue):
            order = kept or _order(queue, operation)
            order = replace(order, timeout_ms=timeouts_ms.get(operation, order.timeout_ms))
            self._slots.enqueue(queue, order, self._resources.new_call_id(queue))
        self._stopping.append(name)

    def _answer(self) -> None:
        self._outbox.send(RMD, ResourcesStopped(failed=list(self._failed)))


def may_be_active(queue: ResourceQueue) -> bool:
    """False for what is known not to run here."""
    if queue.resource.agent_class == "stonith":
        return False
    if queue.running is not None and queue.running.recurring is None:
        return True
    latest = _latest(queue)
    return latest is None or not latest.leaves_inactive


def _latest(queue: ResourceQueue) -> OperationResult | None:
    """Of the one-shot operations that tell whether it runs."""
    known = [result for result in (*queue.recent, queue.last) if result is not None]
    return max((r for r in known if r.operation in CHANGES_STATE), key=lambda r: r.call_id, default=None)


def _started_by_call(queue: ResourceQueue) -> int:
    """The call that made it run here, as far as that is remembered."""
    calls = [result.call_id for result in queue.recent if result.operation in {"start", "migrate_from"}]
    latest = _latest(queue)
    if queue.running is not None and queue.running.recurring is None:
        return queue.running.call_id
    return max(calls, default=latest.call_id if latest is not None else queue.last_call_id)


def _operations_to_stop(queue: ResourceQueue) -> tuple[str, ...]:
    """The grace has time for one stop: none follows one that is under way, and that expects nothing to arrive."""
    running = queue.running.order if queue.running is not None else None
    if running is not None and running.operation == "stop" and ARRIVES_FROM not in running.meta:
        return ()
    return ("demote", "stop") if _is_promoted(queue) else ("stop",)


def _is_promoted(queue: ResourceQueue) -> bool:
    latest = _latest(queue)
    return latest is not None and (
        latest.operation == "promote" or (latest.operation == "monitor" and latest.rc == codes.RUNNING_PROMOTED)
    )


def _order(queue: ResourceQueue, operation: str) -> RunOperation:
    """With the parameters of what was done last. Its timeout is not known here: the start's, and not less than the
    default."""
    source: OperationResult | RunOperation | None = _latest(queue)
    if source is None:
        source = next((known.order for known in queue.recurring.values()), None)
    if queue.running is not None:
        source = queue.running.order
    meta = {} if source is None else source.meta
    timeout = meta.get("timeout", "")
    known_ms = int(timeout) if timeout.isascii() and timeout.isdigit() and len(timeout) < 10 else 0
    return RunOperation(
        resource=queue.resource,
        operation=operation,
        timeout_ms=max(known_ms, DEFAULT_TIMEOUT_MS),
        parameters={} if source is None else source.parameters,
        user_data=OURS,
        meta={name: value for name, value in meta.items() if name.removeprefix("CRM_meta_") not in OF_ONE_OPERATION},
    )
