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

A step does a bounded amount of work. What remains, such as the rest of a large graph, continues on a timer, and
results, timeouts and aborts wait until it is done.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Generator, Iterator
from typing import Literal

from msgspec import Struct

from ha.cib.language.history import TransitionKey
from ha.cib.language.scores import INFINITY
from ha.lib.machine import (
    Connected,
    Effect,
    Event,
    Fired,
    Instant,
    Local,
    Lost,
    Outbox,
    Received,
    Started,
    Stopping,
    Wall,
)
from ha.te.core.gates import Candidate, Gates
from ha.te.model import Action, Graph, GraphError, Synapse, read_graph
from ha.te.msg import (
    AbortTransition,
    ActionDone,
    GuestFenced,
    MaintenanceChanged,
    RequestAction,
    StartTransition,
    TransitionDone,
)

CRMD = Local("crmd")
Progress = Literal["waiting", "running", "done", "failed", "skipped"]
STEP_PIECES = 500
"""The most pieces of work in one step. A piece, such as reading a synapse or starting an action, takes up to 50 µs."""
CONTINUE_TIMER = "continue"
CHANGES = frozenset({"start", "stop", "promote", "demote", "migrate_to", "migrate_from", "stonith"})


def build() -> Engine:
    """Return the state machine of the tengine worker."""
    return Engine()


class Transition(Struct):
    """The state of the transition that is being executed."""

    request: StartTransition
    graph: Graph
    gates: Gates
    progress: dict[int, Progress] = {}
    synapse_of: dict[int, Synapse] = {}
    missing: dict[int, int] = {}
    """The number of unfinished inputs of each synapse."""
    dependents: dict[int, list[Synapse]] = {}
    """The synapses that have each action as an input."""
    ready: list[Synapse] = []
    """The synapses whose inputs are done, and whose actions have not been tried yet."""
    probed: set[str] = set()
    """The nodes on which the graph has a probe."""
    leaving: set[str] = set()
    """The nodes that the graph shuts down."""
    busy: set[str] = set()
    """The cluster nodes for which the graph has one of CHANGES."""
    arrivals: dict[tuple[str, str], Action] = {}
    """The migrate_from actions, by resource and node."""
    repeated: set[int] = set()
    """The actions that repeat an operation which an earlier transition has left running."""
    running: int = 0
    continues_probes: bool = False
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
        self._work: Iterator[None] = iter(())
        """The rest of the work for the current event."""
        self._inbox: deque[Received | Fired] = deque()
        """The events that wait for that work."""
        self._is_continuing = False

    def step(self, event: Event, now: Instant) -> list[Effect]:
        assert now >= self._outbox.now, "time went back"
        self._outbox.begin(now)
        if isinstance(event, Received):
            assert event.sender == CRMD, f"only the crmd speaks to the tengine, not {event.sender}"
            if isinstance(event.message, StartTransition):
                self._discard(f"transition {event.message.transition_id} replaces it")
            self._inbox.append(event)
        elif isinstance(event, Fired) and event.timer == CONTINUE_TIMER:
            self._is_continuing = False
        elif isinstance(event, Fired):
            self._inbox.append(event)
        elif isinstance(event, Lost) and event.peer == CRMD:
            self._discard("crmd has exited; it will run the scheduler again after its restart")
        else:
            assert isinstance(event, (Started, Wall, Connected, Lost, Stopping)), f"unexpected {event!r}"
        if not self._is_continuing:
            self._do_some_work()
        return self._outbox.take()

    def _do_some_work(self) -> None:
        """Do up to STEP_PIECES pieces of work, and arm the timer for the rest."""
        for _ in range(STEP_PIECES):
            if next(self._work, "done") == "done":
                if not self._inbox:
                    return
                self._work = self._work_for(self._inbox.popleft())
        self._is_continuing = True
        self._outbox.arm_in(CONTINUE_TIMER, 0)

    # Requests of the crmd --------------------------------------------------------------------------------------------

    def _work_for(self, event: Received | Fired) -> Iterator[None]:
        """Return a generator that handles the event, and yields after each piece of the work."""
        if isinstance(event, Fired):
            return self._on_timeout(event.timer)
        match event.message:
            case StartTransition() as request:
                return self._on_start(request)
            case ActionDone() as done:
                return self._on_action_done(done)
            case AbortTransition() as abort:
                return self._on_abort(abort)
            case other:
                raise AssertionError(f"protocol error: {type(other).__name__} to the tengine")

    def _on_start(self, request: StartTransition) -> Iterator[None]:
        """Start executing a transition graph. An invalid graph is reported as failed."""
        try:
            graph = yield from read_graph(request.graph)
        except GraphError as error:
            self._outbox.log("error", f"rejecting transition {request.transition_id}: {error}")
            self._report_done(request.transition_id, "failed", reason=str(error))
            return
        self.run = yield from _prepare(request, graph)
        self._outbox.log(
            "info",
            f"transition {request.transition_id} begins: {len(graph.actions)} actions, {len(graph.synapses)} synapses",
        )
        yield from self._advance()

    def _on_action_done(self, done: ActionDone) -> Iterator[None]:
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
        yield from self._advance()

    def _on_abort(self, abort: AbortTransition) -> Iterator[None]:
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
        run.continues_probes = abort.continues_probes
        if abort.awaits_running:
            yield from self._advance()
        else:
            self._cancel_timeouts(run)
            self._end(run)

    # Execution -------------------------------------------------------------------------------------------------------

    def _advance(self) -> Iterator[None]:
        """Start every action that can start, and end the transition if no action is running."""
        run = self.run
        assert run is not None, "only a transition can advance"
        while candidates := _take_candidates(run):
            for candidate in candidates:
                action = run.graph.actions[candidate.action_id]
                if not _is_aborted(run, candidate) and not run.gates.hold(candidate, action):
                    self._begin(run, action)
                yield
        if run.running == 0:
            self._end(run)

    def _begin(self, run: Transition, action: Action) -> None:
        """Ask the crmd to execute an action, and arm its timeout. A pseudo-event completes at once."""
        assert run.missing[run.synapse_of[action.id].id] == 0, f"action {action.id} has an input that is not done"
        assert run.progress[action.id] == "waiting", f"action {action.id} begins twice"
        assert not run.gates.is_unsafe(action), f"action {action.id} may not run before fencing or stop is confirmed"
        run.progress[action.id] = "running"
        run.running += 1
        run.gates.on_started(action)
        if action.kind == "pseudo_event":
            if action.task == "stonith" and action.node:
                self._outbox.send(CRMD, GuestFenced(transition_id=run.request.transition_id, node=action.node))
            elif nodes := dict(action.maintenance):
                self._outbox.send(CRMD, MaintenanceChanged(transition_id=run.request.transition_id, nodes=nodes))
            self._finish(run, action, True, "")
            return
        self._outbox.send(CRMD, _request(run, action))
        if action.no_wait:
            self._finish(run, action, True, "")
        else:
            self._outbox.arm_in(_timer(run, action), _result_timeout_ms(run.graph, action))

    def _finish(self, run: Transition, action: Action, ok: bool, reason: str) -> None:
        """Record that a running action has succeeded or failed, and unblock the synapses that may run after it."""
        assert run.progress[action.id] == "running", f"action {action.id} ended without having begun"
        run.running -= 1
        run.gates.on_finished(action, ok)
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

    def _on_timeout(self, timer: str) -> Iterator[None]:
        run = self.run
        transition, _, number = timer.partition("/")[2].partition("/")
        if run is None or transition != str(run.request.transition_id) or run.progress[int(number)] != "running":
            return
        action = run.graph.actions[int(number)]
        self._finish(run, action, False, f"no result within {_result_timeout_ms(run.graph, action)} ms")
        yield from self._advance()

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
        self._work = iter(())
        self._inbox.clear()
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


def _prepare(request: StartTransition, graph: Graph) -> Generator[None, None, Transition]:
    """Return the initial state of a transition, in which the synapses without inputs are ready."""
    batch_limit, in_flight = request.batch_limit or graph.batch_limit, set(request.in_flight)
    gates = Gates(batch_limit, graph.migration_limit, request.node_limit, request.action_limits)
    run = Transition(request, graph, gates)
    for synapse in graph.synapses:
        run.missing[synapse.id] = len(synapse.inputs)
        if not synapse.inputs:
            run.ready.append(synapse)
        for wanted in synapse.inputs:
            run.dependents.setdefault(wanted, []).append(synapse)
        for number in synapse.actions:
            action = graph.actions[number]
            run.progress[number], run.synapse_of[number] = "waiting", synapse
            gates.register(action)
            if (action.node, action.resource_id, action.task) in in_flight:
                run.repeated.add(number)
            if action.task == "do_shutdown":
                run.leaving.add(action.node)
            elif action.task in CHANGES and action.kind != "pseudo_event":
                run.busy.add(action.router or action.node)
            if action.is_probe:
                run.probed.add(action.node)
            elif action.task == "migrate_from":
                run.arrivals[action.resource_id, action.node] = action
        yield
    return run


def _take_candidates(run: Transition) -> list[Candidate]:
    """Return the actions that have just become ready or been released by a gate, in the order in which to try them."""
    ready, run.ready = run.ready, []
    fresh = [
        Candidate(False, number not in run.repeated, synapse.id, number)
        for synapse in ready
        for number in synapse.actions
    ]
    return sorted(fresh + run.gates.release())


def _is_aborted(run: Transition, candidate: Candidate) -> bool:
    """Return True if an abort keeps this action from starting."""
    if run.abort_priority is None or (run.continues_probes and candidate.is_deferred_probe):
        return False
    number = candidate.action_id
    return run.synapse_of[number].priority < run.abort_priority and run.graph.actions[number].kind != "pseudo_event"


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
    arrival = run.arrivals.get((action.resource_id, action.meta.get("migrate_target", "")))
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
        leaving_nodes=tuple(sorted(run.leaving)) if action.task == "do_shutdown" else (),
        busy_nodes=tuple(sorted(run.busy)) if action.task == "do_shutdown" else (),
        target_attributes=dict(arrival.attributes) if arrival and action.task == "migrate_to" else None,
    )
