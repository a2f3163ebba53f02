# SPDX-License-Identifier: GPL-2.0-or-later
"""The transition engine: carries out one graph at a time.

An action begins when every input of its synapse is done. What depends on a failed action is skipped, but for what has
the priority INFINITY: that announces the end of a step, and a clone's other instances are told of it even if one has
failed (as in Pacemaker). Nothing else follows from it. The rest goes on until the crmd aborts. After an abort nothing
new begins below the abort's priority, marks excepted, and what runs is awaited, unless the crmd says that it needs not
be.

Safety (P1): an action on a node waits for that node's fencing whenever the graph fences it, whether or not the graph
orders the two; a start waits for every stop of the same resource in the graph. A graph that forbids itself in this
way ends as `failed`, it never runs ahead.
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
    """The machine of the tengine worker."""
    return Engine()


class Run(Struct):
    """A transition under way. `priority` is the floor below which nothing new begins (None: not aborted)."""

    order: StartTransition
    graph: Graph
    progress: dict[int, Progress]
    synapse_of: dict[int, Synapse]
    missing: dict[int, int]
    dependents: dict[int, list[Synapse]]
    ready: list[Synapse]
    unfenced: dict[str, set[int]]
    unstopped: dict[str, set[int]]
    probed: frozenset[str]
    arrivals: dict[tuple[str, str], Action]
    """Each migrate_from, by resource and node."""
    held: list[Synapse] = []
    queue: list[tuple[int, int]] = []
    running: int = 0
    migrating: dict[str, int] = {}
    abort_priority: int | None = None
    reason: str = ""
    failed: bool = False
    after_failure: set[int] = set()
    """Synapses that go on although an action that they wait for has failed."""


class Engine:
    """Pure; see the module's text. Effects of one step follow the order of the graph."""

    def __init__(self) -> None:
        self.run: Run | None = None
        self._outbox = Outbox()

    def step(self, event: Event, now: Instant) -> list[Effect]:
        assert now >= self._outbox.now, "time went back"
        self._outbox.begin(now)
        if isinstance(event, Received):
            assert event.sender == CRMD, f"only the crmd speaks to the tengine, not {event.sender}"
            self._on_message(event.message)
        elif isinstance(event, Fired):
            self._timed_out(event.timer)
        elif isinstance(event, Lost) and event.peer == CRMD:
            self._forget("crmd has exited; it will run the scheduler again after its restart")
        else:
            assert isinstance(event, (Started, Wall, Connected, Lost, Stopping)), f"unexpected {event!r}"
        return self._outbox.take()

    # Orders of the crmd ----------------------------------------------------------------------------------------------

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

    def _on_start(self, order: StartTransition) -> None:
        self._forget(f"transition {order.transition_id} replaces it")
        try:
            graph = parse_graph(order.graph)
        except GraphError as error:
            self._outbox.log("error", f"rejecting transition {order.transition_id}: {error}")
            self._say_done(order.transition_id, "failed", reason=str(error))
            return
        self.run = _prepare(order, graph)
        self._outbox.log(
            "info",
            f"transition {order.transition_id} begins: {len(graph.actions)} actions, {len(graph.synapses)} synapses",
        )
        self._advance()

    def _on_action_done(self, done: ActionDone) -> None:
        run = self.run
        if run is None or done.transition_id != run.order.transition_id:
            self._outbox.log(
                "debug", f"ignoring the late result of action {done.action_id} of transition {done.transition_id}"
            )
            return
        if run.progress.get(done.action_id) != "running":
            self._outbox.log("debug", f"ignoring the result of action {done.action_id}, which is not running")
            return
        self._finish(run, run.graph.actions[done.action_id], done.ok, done.reason)
        self._advance()

    def _on_abort(self, wish: AbortTransition) -> None:
        run = self.run
        if run is None or wish.transition_id != run.order.transition_id:
            self._say_done(wish.transition_id, "stopped", reason="the transition is not running")
            return
        if run.abort_priority is None or wish.priority > run.abort_priority:
            run.abort_priority = wish.priority
            run.reason = wish.reason
            self._outbox.log("info", f"transition {wish.transition_id} is aborted: {wish.reason}")
        if wish.awaits_running:
            self._advance()
        else:
            self._disarm(run)
            self._end(run)

    # Carrying out ----------------------------------------------------------------------------------------------------

    def _advance(self) -> None:
        """Begin whatever may begin, until nothing moves; end the transition when nothing runs."""
        run = self.run
        assert run is not None, "only a transition can advance"
        while True:
            room = _room(run)
            next_ones = [run.synapse_of[heapq.heappop(run.queue)[1]] for _ in range(min(room, len(run.queue)))]
            candidates = sorted({s.id: s for s in [*run.ready, *run.held, *next_ones]}.values(), key=lambda s: s.id)
            run.ready, run.held = [], []
            moved = False
            for synapse in candidates:
                moved = self._begin_synapse(run, synapse) or moved
            if not (moved and run.ready) and not (run.queue and _room(run)):
                break
        if run.running == 0:
            self._end(run)

    def _begin_synapse(self, run: Run, synapse: Synapse) -> bool:
        """Whether anything was begun or done. What must wait for a limit or for safety is kept in `held`."""
        moved = False
        for number in synapse.actions:
            if run.progress[number] != "waiting":
                continue
            action = run.graph.actions[number]
            is_mark = action.kind == "pseudo_event"
            if run.abort_priority is not None and synapse.priority < run.abort_priority and not is_mark:
                continue
            if action.kind != "pseudo_event" and not _room(run):
                heapq.heappush(run.queue, (synapse.id, number))
                continue
            if _forbidden(run, action) or _over_limit(run, action):
                run.held.append(synapse)
                continue
            self._begin(run, action)
            moved = True
        return moved

    def _begin(self, run: Run, action: Action) -> None:
        assert run.missing[run.synapse_of[action.id].id] == 0, f"action {action.id} has an input that is not done"
        if action.kind == "pseudo_event":
            self._count(run, action, +1)
            run.progress[action.id] = "running"
            self._finish(run, action, True, "")
            return
        assert not _forbidden(run, action), f"action {action.id} may not run before fencing or stop is confirmed"
        run.progress[action.id] = "running"
        self._count(run, action, +1)
        self._outbox.send(CRMD, _request(run, action))
        if action.no_wait:
            self._finish(run, action, True, "")
        else:
            self._outbox.arm_in(_timer(run, action), _patience_ms(run.graph, action))

    def _finish(self, run: Run, action: Action, ok: bool, reason: str) -> None:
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
                f"transition {run.order.transition_id} action {action.id} "
                f"({action.operation_key}) on {action.node} failed: {reason}",
            )
            self._release(run, action, only_announcements=True)
            return
        run.progress[action.id] = "done"
        for waiting in (run.unfenced.get(action.node), run.unstopped.get(_resource_id(action))):
            if waiting is not None:
                waiting.discard(action.id)
        self._release(run, action, only_announcements=run.synapse_of[action.id].id in run.after_failure)

    def _release(self, run: Run, action: Action, only_announcements: bool) -> None:
        for synapse in run.dependents.get(action.id, ()):
            if only_announcements:
                if synapse.priority < INFINITY:
                    continue
                run.after_failure.add(synapse.id)
            run.missing[synapse.id] -= 1
            assert run.missing[synapse.id] >= 0, f"synapse {synapse.id} has more inputs done than it has"
            if run.missing[synapse.id] == 0:
                run.ready.append(synapse)

    def _count(self, run: Run, action: Action, change: int) -> None:
        run.running += change
        assert run.running >= 0, "more actions ended than began"
        if action.task in ("migrate_to", "migrate_from"):
            run.migrating[action.node] = run.migrating.get(action.node, 0) + change

    def _timed_out(self, timer: str) -> None:
        run = self.run
        transition, _, number = timer.partition("/")[2].partition("/")
        if run is None or transition != str(run.order.transition_id) or run.progress[int(number)] != "running":
            return
        action = run.graph.actions[int(number)]
        self._finish(run, action, False, f"no result within {_patience_ms(run.graph, action)} ms")
        self._advance()

    def _end(self, run: Run) -> None:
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
            self._outbox.log("error", f"transition {run.order.transition_id}: {run.reason}")
        self.run = None
        self._say_done(run.order.transition_id, outcome, done, len(left), run.reason)

    def _say_done(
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

    def _forget(self, why: str) -> None:
        run = self.run
        if run is None:
            return
        self._disarm(run)
        self._outbox.log("notice", f"discarding transition {run.order.transition_id}: {why}")
        self.run = None

    def _disarm(self, run: Run) -> None:
        """What runs is awaited no longer."""
        for number, state in run.progress.items():
            if state == "running":
                self._outbox.disarm(_timer(run, run.graph.actions[number]))


def _prepare(order: StartTransition, graph: Graph) -> Run:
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
    return Run(
        order=order,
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


def _forbidden(run: Run, action: Action) -> bool:
    if action.kind != "rsc_op":
        return False
    if any(run.unfenced.get(node) for node in (action.node, action.router) if node):
        return True
    return action.task == "start" and "clone" not in action.meta and bool(run.unstopped.get(_resource_id(action)))


def _room(run: Run) -> int:
    """How many more actions may be under way."""
    limit = run.order.batch_limit or run.graph.batch_limit
    return max(0, limit - run.running) if limit > 0 else len(run.queue) + 1


def _over_limit(run: Run, action: Action) -> bool:
    if action.kind == "pseudo_event":
        return False
    limit = run.graph.migration_limit
    return action.task in ("migrate_to", "migrate_from") and 0 < limit <= run.migrating.get(action.node, 0)


def _resource_id(action: Action) -> str:
    return action.resource.get("id", "")


def _timer(run: Run, action: Action) -> str:
    return f"action/{run.order.transition_id}/{action.id}"


def _timeout_ms(graph: Graph, action: Action) -> int:
    return max(action.timeout_ms, graph.fencing_timeout_ms) if action.task == "stonith" else action.timeout_ms


def _patience_ms(graph: Graph, action: Action) -> int:
    """How long an action may go without a result. Source: Pacemaker's cluster-delay, added to each timeout."""
    delay = action.meta.get("start_delay", "0")
    return _timeout_ms(graph, action) + graph.cluster_delay_ms + (int(delay) if delay.isdecimal() else 0)


def _request(run: Run, action: Action) -> RequestAction:
    order = run.order
    assert action.kind != "pseudo_event", "pseudo events are done here"
    arrival = run.arrivals.get((_resource_id(action), action.meta.get("migrate_target", "")))
    return RequestAction(
        transition_id=order.transition_id,
        action_id=action.id,
        kind=action.kind,
        task=action.task,
        node=action.node,
        node_uuid=action.node_uuid,
        router=action.router,
        operation_key=action.operation_key,
        transition_key=str(TransitionKey(action.id, order.transition_id, action.target_rc, order.te_uuid)),
        target_rc=action.target_rc,
        timeout_ms=_timeout_ms(run.graph, action),
        resource=dict(action.resource),
        attributes=dict(action.attributes),
        meta=dict(action.meta),
        node_is_probed=action.node in run.probed,
        target_attributes=dict(arrival.attributes) if arrival and action.task == "migrate_to" else None,
    )
