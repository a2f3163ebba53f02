# SPDX-License-Identifier: GPL-2.0-or-later
"""Stops all resources at rmd's request, when the node must leave the cluster and the crmd cannot stop them.

Problem. Other nodes may start these resources when the takeover grace ends, so all stops must finish by then, and
without the scheduler.

Rule. Resources stop in parallel, except where the CIB's ordering constraints make one wait for another.

* Resources that the CIB does not list stop one at a time, the last started first. That respects their dependencies,
  because each start was requested only after those it depends on.
* A failed stop is retried once, after all other stops. A second failure is reported to rmd.
* Every resource that is not known to be stopped gets a stop, which succeeds if it does not run. Fence devices need
  none.
"""

from __future__ import annotations

from collections.abc import Mapping
from graphlib import TopologicalSorter

from msgspec.structs import replace

from ha.cib.model.stop_chain import StopOrder
from ha.lib.machine import Execute, Outbox
from ha.lrm.core.forwarding import WAS_HELD, held_connection
from ha.lrm.core.jobs import Jobs
from ha.lrm.core.requests import Requests
from ha.lrm.core.resources import Resources
from ha.lrm.core.slots import Slots
from ha.lrm.model import codes
from ha.lrm.model.execution import ReadStopOrder
from ha.lrm.model.peers import RMD
from ha.lrm.model.queue import DEFAULT_TIMEOUT_MS, ResourceQueue
from ha.lrm.msg import (
    ARRIVES_FROM,
    OF_ONE_OPERATION,
    OperationResult,
    RunOperation,
)
from ha.rmd.msg import ResourcesStopped

STOP_ORDER_TIMER, STOP_ORDER_WAIT_MS = "stop order", 1_500
"""The longest wait for the CIB to be read. The takeover grace allows this much (docs/internals/timing.md)."""

REFUSAL = "this node is leaving the cluster and stopping its resources"

CHANGES_STATE = frozenset(
    {"start", "stop", "promote", "demote", "monitor", "migrate_to", "migrate_from", "reload", "reload-agent"}
)
"""The operations whose result shows whether a resource is running."""

OWN_TRANSITION_KEY = "0:0:0:00000000-0000-0000-0000-000000000000"
"""The transition key of the stops that lrmd issues itself: no transition, and the expected exit code 0.

The scheduler would treat a result without a key as a failure.
"""


class EmergencyStop:
    def __init__(self, outbox: Outbox, resources: Resources, slots: Slots, jobs: Jobs, requests: Requests) -> None:
        self._outbox = outbox
        self._resources = resources
        self._slots = slots
        self._jobs = jobs
        self._requests = requests
        self._begun = False
        self._is_waiting = False
        """The stops have not started yet, because the CIB is being read or a migration may still arrive."""
        self._stop_order = StopOrder()
        self._active: list[str] = []
        """The resources that were active when rmd asked, in the order of their starts."""
        self._round: TopologicalSorter[str] | None = None
        """The dependencies among the stops of the current round, or None if no round is running."""
        self._left: set[str] = set()
        """The resources that the current round must stop."""
        self._stopping: list[str] = []
        self._is_second_round = False
        self._failed: list[str] = []

    def before_cleanup(self, resource_id: str, *, is_final: bool = False) -> None:
        """Save a request that would stop the resource, if it may be active when its history is deleted.

        A cleanup does not stop a resource. It counts as active until a later operation shows its state, or
        until a final cleanup.
        """
        queue, kept = self._resources.queues.get(resource_id), self._resources.fallback_stops.get(resource_id)
        if is_final and queue is None and kept is not None and not kept.resource.is_connection:
            self._resources.discard_fallback_stop(resource_id)
        if queue is None or (kept is not None and queue.last is None):
            return
        if held_connection(queue):
            stop = _make_request(queue, "stop")
            self._resources.save_fallback_stop(replace(stop, meta={**stop.meta, WAS_HELD: "true"}))
        elif may_be_active(queue) and not queue.resource.is_connection:
            self._resources.save_fallback_stop(_make_request(queue, "stop"))
        else:
            self._resources.discard_fallback_stop(resource_id)

    def begin(self) -> None:
        """Handle StopResources: reject all further requests and read the stop order.

        A repeat is answered once all is done.
        """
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
            self._outbox.arm_in(STOP_ORDER_TIMER, STOP_ORDER_WAIT_MS)
            return
        self.start_stops()

    def on_stop_order(self, stop_order: StopOrder | OSError) -> None:
        """Start the stops now that the CIB has been read.

        If a resource may be migrating to this node, the full wait passes first. An earlier stop would find nothing, and
        the resource could arrive after it.
        """
        if not self._is_waiting:
            return
        if isinstance(stop_order, OSError):
            self._outbox.log(
                "warning",
                f"stopping resources one at a time, because their ordering constraints cannot be read: {stop_order}",
            )
            return
        self._stop_order = stop_order
        queues = [self._resources.queues[name] for name in self._active]
        is_one_expected = any(queue.last is not None and ARRIVES_FROM in queue.last.meta for queue in queues)
        if not is_one_expected:
            self.start_stops()

    def start_stops(self) -> None:
        """Start the first round of stops, with whatever ordering is known."""
        if not self._is_waiting:
            return
        self._is_waiting = False
        self._begin_round(self._active, self._stop_order.waits_for)
        self.proceed()

    def _begin_round(self, names: list[str], waits_for: Mapping[str, list[str]]) -> None:
        """Build the dependencies for stopping `names`.

        Those that `waits_for` lacks stop one at a time, in reverse order.
        """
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
        """Start the stops whose predecessors have finished, and end the round after the last.

        Called after every job.
        """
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
        """Retry the failed stops in a second round, or report to rmd."""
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
        timeouts_ms = self._stop_order.timeouts_ms.get(name.partition(":")[0], {})
        for operation in _operations_to_stop(queue):
            request = kept or _make_request(queue, operation)
            request = replace(request, timeout_ms=timeouts_ms.get(operation, request.timeout_ms))
            self._slots.enqueue(queue, request, self._resources.new_call_id(queue))
        self._stopping.append(name)

    def _answer(self) -> None:
        self._outbox.send(RMD, ResourcesStopped(failed=list(self._failed)))


def may_be_active(queue: ResourceQueue) -> bool:
    """Return True unless the resource is known not to run on this node."""
    if queue.resource.agent_class == "stonith":
        return False
    if queue.running is not None and queue.running.recurring is None:
        return True
    latest = _latest(queue)
    return latest is None or not latest.leaves_inactive


def _latest(queue: ResourceQueue) -> OperationResult | None:
    """Return the newest one-shot result that shows whether the resource is running, or None."""
    known = [result for result in (*queue.recent, queue.last) if result is not None]
    return max((r for r in known if r.operation in CHANGES_STATE), key=lambda r: r.call_id, default=None)


def _started_by_call(queue: ResourceQueue) -> int:
    """Return the call id of the resource's start, or the nearest known one if the start is no longer remembered."""
    calls = [result.call_id for result in queue.recent if result.operation in {"start", "migrate_from"}]
    latest = _latest(queue)
    if queue.running is not None and queue.running.recurring is None:
        return queue.running.call_id
    return max(calls, default=latest.call_id if latest is not None else queue.last_call_id)


def _operations_to_stop(queue: ResourceQueue) -> tuple[str, ...]:
    """Return the operations that stop the resource: a stop, after a demote if it is promoted.

    The takeover grace has time for only one stop, so none is added to a running stop, unless a migration may still
    arrive.
    """
    running = queue.running.request if queue.running is not None else None
    if running is not None and running.operation == "stop" and ARRIVES_FROM not in running.meta:
        return ()
    return ("demote", "stop") if _is_promoted(queue) else ("stop",)


def _is_promoted(queue: ResourceQueue) -> bool:
    latest = _latest(queue)
    return latest is not None and (
        latest.operation == "promote" or (latest.operation == "monitor" and latest.rc == codes.RUNNING_PROMOTED)
    )


def _make_request(queue: ResourceQueue, operation: str) -> RunOperation:
    """Return a request for `operation` with the parameters of the resource's latest operation.

    The timeout is that operation's, and at least the default. The caller replaces it if the CIB has one.
    """
    source: OperationResult | RunOperation | None = _latest(queue)
    if source is None:
        source = next((known.request for known in queue.recurring.values()), None)
    if queue.running is not None:
        source = queue.running.request
    meta = {} if source is None else source.meta
    timeout = meta.get("timeout", "")
    known_ms = int(timeout) if timeout.isascii() and timeout.isdigit() and len(timeout) < 10 else 0
    return RunOperation(
        resource=queue.resource,
        operation=operation,
        timeout_ms=max(known_ms, DEFAULT_TIMEOUT_MS),
        parameters={} if source is None else source.parameters,
        user_data=OWN_TRANSITION_KEY,
        meta={name: value for name, value in meta.items() if name.removeprefix("CRM_meta_") not in OF_ONE_OPERATION},
    )
