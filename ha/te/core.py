# SPDX-License-Identifier: GPL-2.0-or-later
"""The transition engine: executes one transition graph at a time.

An action starts when all inputs of its synapse are done. Actions that depend on a failed action are skipped, and the
others continue until the crmd aborts the transition. As in Pacemaker, synapses of priority INFINITY still run after a
failure, so that a clone's other instances get their post-notification. They unblock no ordinary action.

After an abort, only pseudo-events and actions of at least the abort's priority start. Running actions are awaited,
unless the crmd requests otherwise.

As a second check of the single instance guarantee, two orderings are enforced even if the graph lacks them:

* An action on a node waits for that node's fencing, if the graph fences it.
* A start waits for every stop of the same resource in the graph, except for clone instances.

A graph that deadlocks under these rules ends as `failed`.
"""

from __future__ import annotations

import heapq
from typing import Literal

from msgspec import Struct

from ha.cib.language.history import TransitionKey
from ha.cib.language.scores import INFINITY
from ha.machine import Connected, Effect, Event, Fired, Instant, Local, Lost, Outbox, Received, Started, Stopping, Wall
from ha.te.model import Action, Graph, GraphError, Synapse, parse_graph
from ha.te.msg import AbortTransition, ActionDone, RequestAction, StartTransition, TransitionDone

CRMD = Local("crmd")
Progress = Literal["waiting", "running", "done", "failed", "skipped"]


def build() -> Engine:
    """Return the state machine of the tengine worker."""
    return Engine()


class Transition(Struct):
    """The state of the transition that is being executed."""

    request: StartTransition
    graph: Graph
    progress: dict[int, Progress]
    synapse_of: dict[int, Synapse]
    missing: dict[int, int]
    """The number of unfinished inputs of each synapse."""
    dependents: dict[int, list[Synapse]]
    """The synapses that have each action as an input."""
    ready: list[Synapse]
    unfenced: dict[str, set[int]]
    """The unfinished fencing actions, by target node."""
    unstopped: dict[str, set[int]]
    """The unfinished stop actions, by resource."""
    probed: frozenset[str]
    """The nodes on which the graph has a probe."""
    arrivals: dict[tuple[str, str], Action]
    """The migrate_from actions, by resource and node."""
    held: list[Synapse] = []
    """The synapses whose inputs are done, but which wait for a safety check or for the migration limit."""
    queue: list[tuple[int, int]] = []
    """A heap of the (synapse id, action id) pairs that wait for the batch limit."""
    running: int = 0
    migrating: dict[str, int] = {}
    abort_priority: int | None = None
    """The priority below which no action may start; None if the transition has not been aborted."""
    reason: str = ""
    failed: bool = False
    after_failure: set[int] = set()
    """The synapses that run although one of their inputs has failed."""


class Engine:
    """The transition engine's state machine. Within a step, actions are requested in the order of the graph."""

    def __init__(self) -> None:
        self.run: Transition | None = None
        self._outbox = Outbox()

    def step(self, event: Event, now: Instant) -> list[Effect]:
        assert now >= self._outbox.now, "time went back"
        self._outbox.begin(now)
        if isinstance(event, Received):
            assert event.sender == CRMD, f"only the crmd speaks to the tengine, not {event.sender}"
            self._on_message(event.message)
        elif isinstance(event, Fired):
            self._on_timeout(event.timer)
        elif isinstance(event, Lost) and event.peer == CRMD:
            self._discard("crmd has exited; it will run the scheduler again after its restart")
        else:
            assert isinstance(event, (Started, Wall, Connected, Lost, Stopping)), f"unexpected {event!r}"
        return self._outbox.take()

    # Requests of the crmd --------------------------------------------------------------------------------------------

    def _on_message(self, message: object) -> None:
        match message:
            case StartTransition():
                self._on_start(message)
            case ActionDone():
                self._on_action_done(message)
            case AbortTransition():
                self._on_abort(message)
            case _:
                raise AssertionError(f"protocol error: {type(message).__name__} to the tengine")

    def _on_start(self, request: StartTransition) -> None:
        """Start executing a transition graph in place of any running one. An invalid graph is reported as failed."""
        self._discard(f"transition {request.transition_id} replaces it")
        try:
            graph = parse_graph(request.graph)
        except GraphError as error:
            self._outbox.log("error", f"rejecting transition {request.transition_id}: {error}")
            self._report_done(request.transition_id, "failed", reason=str(error))
            return
        self.run = _prepare(request, graph)
        self._outbox.log(
            "info",
            f"transition {request.transition_id} begins: {len(graph.actions)} actions, {len(graph.synapses)} synapses",
        )
        self._advance()

    def _on_action_done(self, done: ActionDone) -> None:
        """Record an action's result, and start the actions that it unblocks. Late and duplicate results are ignored."""
        run = self.run
        if run is None or done.transition_id != run.request.transition_id:
            self._outbox.log(
                "debug", f"ignoring the late result of action {done.action_id} of transition {done.transition_id}"
            )
            return
        if run.progress.get(done.action_id) != "running":
            self._outbox.log("debug", f"ignoring the result of action {done.action_id}, which is not running")
            return
        self._finish(run, run.graph.actions[done.action_id], done.ok, done.reason)
        self._advance()

    def _on_abort(self, abort: AbortTransition) -> None:
        """Stop starting actions below the abort's priority, and end the transition at once if the crmd does not want to
        wait.
        """
        run = self.run
        if run is None or abort.transition_id != run.request.transition_id:
            self._report_done(abort.transition_id, "stopped", reason="the transition is not running")
            return
        if run.abort_priority is None or abort.priority > run.abort_priority:
            run.abort_priority = abort.priority
            run.reason = abort.reason
            self._outbox.log("info", f"transition {abort.transition_id} is aborted: {abort.reason}")
        if abort.awaits_running:
            self._advance()
        else:
            self._cancel_timeouts(run)
            self._end(run)

    # Execution -------------------------------------------------------------------------------------------------------

    def _advance(self) -> None:
        """Start every action that can start, and end the transition if no action is running."""
        run = self.run
        assert run is not None, "only a transition can advance"
        while True:
            free_slots = _free_slots(run)
            next_ones = [run.synapse_of[heapq.heappop(run.queue)[1]] for _ in range(min(free_slots, len(run.queue)))]
            candidates = sorted({s.id: s for s in [*run.ready, *run.held, *next_ones]}.values(), key=lambda s: s.id)
            run.ready, run.held = [], []
            moved = False
            for synapse in candidates:
                moved = self._begin_synapse(run, synapse) or moved
            if not (moved and run.ready) and not (run.queue and _free_slots(run)):
                break
        if run.running == 0:
            self._end(run)

    def _begin_synapse(self, run: Transition, synapse: Synapse) -> bool:
        """Start the waiting actions of a synapse, and return True if any started.

        Blocked ones go to `held` or `queue`.
        """
        moved = False
        for number in synapse.actions:
            if run.progress[number] != "waiting":
                continue
            action = run.graph.actions[number]
            is_pseudo_event = action.kind == "pseudo_event"
            if run.abort_priority is not None and synapse.priority < run.abort_priority and not is_pseudo_event:
                continue
            if action.kind != "pseudo_event" and not _free_slots(run):
                heapq.heappush(run.queue, (synapse.id, number))
                continue
            if _is_unsafe(run, action) or _over_limit(run, action):
                run.held.append(synapse)
                continue
            self._begin(run, action)
            moved = True
        return moved

    def _begin(self, run: Transition, action: Action) -> None:
        """Ask the crmd to execute an action, and arm its timeout. A pseudo-event completes at once."""
        assert run.missing[run.synapse_of[action.id].id] == 0, f"action {action.id} has an input that is not done"
        if action.kind == "pseudo_event":
            self._count(run, action, +1)
            run.progress[action.id] = "running"
            self._finish(run, action, True, "")
            return
        assert not _is_unsafe(run, action), f"action {action.id} may not run before fencing or stop is confirmed"
        run.progress[action.id] = "running"
        self._count(run, action, +1)
        self._outbox.send(CRMD, _request(run, action))
        if action.no_wait:
            self._finish(run, action, True, "")
        else:
            self._outbox.arm_in(_timer(run, action), _result_timeout_ms(run.graph, action))

    def _finish(self, run: Transition, action: Action, ok: bool, reason: str) -> None:
        """Record that a running action has succeeded or failed, and unblock the synapses that may run after it."""
        assert run.progress[action.id] == "running", f"action {action.id} ended without having begun"
        self._count(run, action, -1)
        if action.kind != "pseudo_event" and not action.no_wait:
            self._outbox.disarm(_timer(run, action))
        if not ok:
            run.progress[action.id] = "failed"
            run.failed = True
            run.reason = run.reason or f"{action.operation_key or action.task} on {action.node or '-'}: {reason}"
            self._outbox.log(
                "warning",
                f"transition {run.request.transition_id} action {action.id} "
                f"({action.operation_key}) on {action.node} failed: {reason}",
            )
            self._unblock_dependents(run, action, only_infinite_priority=True)
            return
        run.progress[action.id] = "done"
        for waiting in (run.unfenced.get(action.node), run.unstopped.get(_resource_id(action))):
            if waiting is not None:
                waiting.discard(action.id)
        self._unblock_dependents(run, action, only_infinite_priority=run.synapse_of[action.id].id in run.after_failure)

    def _unblock_dependents(self, run: Transition, action: Action, only_infinite_priority: bool) -> None:
        """Count a finished action as a done input of its dependent synapses; after a failure, only of those of priority
        INFINITY.
        """
        for synapse in run.dependents.get(action.id, ()):
            if only_infinite_priority:
                if synapse.priority < INFINITY:
                    continue
                run.after_failure.add(synapse.id)
            run.missing[synapse.id] -= 1
            assert run.missing[synapse.id] >= 0, f"synapse {synapse.id} has more inputs done than it has"
            if run.missing[synapse.id] == 0:
                run.ready.append(synapse)

    def _count(self, run: Transition, action: Action, change: int) -> None:
        run.running += change
        assert run.running >= 0, "more actions ended than began"
        if action.task in ("migrate_to", "migrate_from"):
            run.migrating[action.node] = run.migrating.get(action.node, 0) + change

    def _on_timeout(self, timer: str) -> None:
        run = self.run
        transition, _, number = timer.partition("/")[2].partition("/")
        if run is None or transition != str(run.request.transition_id) or run.progress[int(number)] != "running":
            return
        action = run.graph.actions[int(number)]
        self._finish(run, action, False, f"no result within {_result_timeout_ms(run.graph, action)} ms")
        self._advance()

    def _end(self, run: Transition) -> None:
        """End the transition, and report to the crmd whether it is complete, stopped by an abort, or failed."""
        done = sum(state == "done" for state in run.progress.values())
        left = [number for number, state in run.progress.items() if state in ("waiting", "running")]
        outcome: Literal["complete", "stopped", "failed"] = "complete"
        if run.abort_priority is not None and left:
            outcome = "stopped"
        elif run.failed or left:
            outcome = "failed"
        if outcome == "failed" and not run.failed:
            first = run.graph.actions[left[0]]
            run.reason = f"action {first.id} ({first.operation_key}) depends on actions that can never run"
            self._outbox.log("error", f"transition {run.request.transition_id}: {run.reason}")
        self.run = None
        self._report_done(run.request.transition_id, outcome, done, len(left), run.reason)

    def _report_done(
        self,
        transition_id: int,
        outcome: Literal["complete", "stopped", "failed"],
        done: int = 0,
        skipped: int = 0,
        reason: str = "",
    ) -> None:
        self._outbox.log(
            "info",
            f"transition {transition_id} ends {outcome}: {done} done, {skipped} skipped"
            + (f" ({reason})" if reason else ""),
        )
        self._outbox.send(
            CRMD,
            TransitionDone(transition_id=transition_id, outcome=outcome, done=done, skipped=skipped, reason=reason),
        )

    def _discard(self, why: str) -> None:
        """Drop the running transition, if there is one, without reporting it to the crmd."""
        run = self.run
        if run is None:
            return
        self._cancel_timeouts(run)
        self._outbox.log("notice", f"discarding transition {run.request.transition_id}: {why}")
        self.run = None

    def _cancel_timeouts(self, run: Transition) -> None:
        """Disarm the timeout of every running action."""
        for number, state in run.progress.items():
            if state == "running":
                self._outbox.disarm(_timer(run, run.graph.actions[number]))


def _prepare(request: StartTransition, graph: Graph) -> Transition:
    """Return the initial state of a transition, in which the synapses without inputs are ready."""
    dependents: dict[int, list[Synapse]] = {}
    unfenced: dict[str, set[int]] = {}
    unstopped: dict[str, set[int]] = {}
    for synapse in graph.synapses:
        for wanted in synapse.inputs:
            dependents.setdefault(wanted, []).append(synapse)
    for action in graph.actions.values():
        if action.fences:
            unfenced.setdefault(action.node, set()).add(action.id)
        if action.kind == "rsc_op" and action.task == "stop" and "clone" not in action.meta:
            unstopped.setdefault(_resource_id(action), set()).add(action.id)
    return Transition(
        request=request,
        graph=graph,
        progress=dict.fromkeys(graph.actions, "waiting"),
        synapse_of={number: synapse for synapse in graph.synapses for number in synapse.actions},
        missing={synapse.id: len(synapse.inputs) for synapse in graph.synapses},
        dependents=dependents,
        ready=[synapse for synapse in graph.synapses if not synapse.inputs],
        unfenced=unfenced,
        unstopped=unstopped,
        probed=frozenset(action.node for action in graph.actions.values() if _is_probe(action)),
        arrivals={(_resource_id(a), a.node): a for a in graph.actions.values() if a.task == "migrate_from"},
    )


def _is_probe(action: Action) -> bool:
    return action.kind == "rsc_op" and action.operation_key.endswith("_monitor_0")


def _is_unsafe(run: Transition, action: Action) -> bool:
    """Return True if an action must wait for the fencing of its node or, if it is a start, for a stop of
    its resource.
    """
    if action.kind != "rsc_op":
        return False
    if any(run.unfenced.get(node) for node in (action.node, action.router) if node):
        return True
    return action.task == "start" and "clone" not in action.meta and bool(run.unstopped.get(_resource_id(action)))


def _free_slots(run: Transition) -> int:
    """Return how many more actions the batch limit allows to run now."""
    limit = run.request.batch_limit or run.graph.batch_limit
    return max(0, limit - run.running) if limit > 0 else len(run.queue) + 1


def _over_limit(run: Transition, action: Action) -> bool:
    """Return True if the action is a live migration and its node has reached the migration limit."""
    if action.kind == "pseudo_event":
        return False
    limit = run.graph.migration_limit
    return action.task in ("migrate_to", "migrate_from") and 0 < limit <= run.migrating.get(action.node, 0)


def _resource_id(action: Action) -> str:
    return action.resource.get("id", "")


def _timer(run: Transition, action: Action) -> str:
    return f"action/{run.request.transition_id}/{action.id}"


def _timeout_ms(graph: Graph, action: Action) -> int:
    return max(action.timeout_ms, graph.fencing_timeout_ms) if action.task == "stonith" else action.timeout_ms


def _result_timeout_ms(graph: Graph, action: Action) -> int:
    """Return how long to wait for an action's result: its timeout, its start delay and, as in
    Pacemaker, cluster-delay.
    """
    delay = action.meta.get("start_delay", "0")
    return _timeout_ms(graph, action) + graph.cluster_delay_ms + (int(delay) if delay.isdecimal() else 0)


def _request(run: Transition, action: Action) -> RequestAction:
    request = run.request
    assert action.kind != "pseudo_event", "pseudo events are done here"
    arrival = run.arrivals.get((_resource_id(action), action.meta.get("migrate_target", "")))
    return RequestAction(
        transition_id=request.transition_id,
        action_id=action.id,
        kind=action.kind,
        task=action.task,
        node=action.node,
        node_uuid=action.node_uuid,
        router=action.router,
        operation_key=action.operation_key,
        transition_key=str(TransitionKey(action.id, request.transition_id, action.target_rc, request.te_uuid)),
        target_rc=action.target_rc,
        timeout_ms=_timeout_ms(run.graph, action),
        resource=dict(action.resource),
        attributes=dict(action.attributes),
        meta=dict(action.meta),
        node_is_probed=action.node in run.probed,
        target_attributes=dict(arrival.attributes) if arrival and action.task == "migrate_to" else None,
    )
