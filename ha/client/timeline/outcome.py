# SPDX-License-Identifier: GPL-2.0-or-later
"""Summarises one incident: which nodes were lost, how long each phase took, and whether the cluster recovered.

In a network partition, each side reports the other as lost. The summary follows the side with quorum, as far as the
logs show it.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Sequence
from typing import Literal, TypeAlias

from msgspec import Struct
from msgspec.structs import replace

from ha.client.timeline.events import Event, Kind
from ha.lib import log_events as logged

State: TypeAlias = Literal["recovered", "not-recovered", "unknown"]


class Phases(Struct, frozen=True):
    """The time of each recovery phase that occurred, in Unix milliseconds by the clock of `node`."""

    node: str
    at_ms: dict[Kind, int]

    def since_loss_ms(self) -> dict[Kind, int]:
        began = self.at_ms["loss-seen"]
        return {kind: at_ms - began for kind, at_ms in self.at_ms.items()}


class Outcome(Struct, frozen=True):
    state: State
    """`recovered` only if every affected resource runs and every failed worker is ready again."""
    after_ms: int | None = None
    """The time from detecting the loss or failure to the end of the recovery. None unless the logs have both."""
    not_running: tuple[str, ...] = ()
    """The first of the affected resources that do not run."""
    not_running_count: int = 0
    not_fenced: tuple[str, ...] = ()
    """Nodes whose last fencing has failed."""
    kept_by: tuple[str, ...] = ()
    """Those of two nodes that have kept their resources, if the incident has ended without any fencing."""


def lost_nodes(events: Sequence[Event]) -> list[str]:
    """Return the nodes that were lost, each once, in the order of their loss."""
    other_side = {node for event in leading_phases(events) for node in _nodes_lost(event)}
    own_side = (event for event in events if event.node not in other_side)
    return list(dict.fromkeys(node for event in own_side for node in _nodes_lost(event)))


def _nodes_lost(event: Event) -> tuple[str, ...]:
    return event.logged.nodes if isinstance(event.logged, logged.RecoveryNodesLost) else ()


def leading_phases(events: Sequence[Event]) -> list[Event]:
    """Return the phases of the crmd that led the recovery, from its first loss on; none if no crmd saw a loss."""
    by_node: dict[str, list[Event]] = defaultdict(list)
    for event in sorted(events, key=lambda event: event.serial):
        if event.is_phase and (event.node in by_node or event.kind == "loss-seen"):
            by_node[event.node].append(event)
    fenced = {event.subject[0] for event in events if event.kind == "fenced"}

    def rank(node: str) -> tuple[int, ...]:
        own = by_node[node]
        done = [event.logged for event in own if isinstance(event.logged, logged.RecoveryDone)]
        lost = {each for event in own for each in _nodes_lost(event)}
        quorum = 0 if not done else 1 if done[-1].quorate else -1
        is_minority = len(lost) > len(by_node.keys() - lost) and lost <= by_node.keys() and not lost & fenced
        ends_last = own[-1].at_ms if done else 0
        return not is_minority, quorum, ends_last, node not in fenced, len({e.kind for e in own}), len(own)

    return by_node[max(sorted(by_node), key=rank)] if by_node else []


def phases_of(events: Sequence[Event]) -> Phases | None:
    """Return the phases as one crmd has logged them, so that one clock measures them. None if no crmd saw a loss."""
    own = leading_phases(events)
    if not own:
        return None

    def of(kind: Kind, among: Sequence[Event] = own) -> list[Event]:
        return [event for event in among if event.kind == kind]

    fenced = of("fenced")[-1:]
    # A start that did not wait for the fencing is not of a resource of the lost node.
    starts = of("start-ordered", own[own.index(fenced[0]) :] if fenced else own) or of("start-ordered")
    actions = of("fencing") or starts
    decisions = of("decided", own[: own.index(actions[0])])[-1:] if actions else of("decided")
    chosen: dict[Kind, list[Event]] = {
        "loss-seen": own, "view-agreed": of("view-agreed") if any(map(_nodes_lost, own)) else [],
        "decided": decisions, "fencing": of("fencing"), "fenced": fenced, "start-ordered": starts,
        "started": of("started")[-1:], "done": of("done", own[-1:]),
    }  # fmt: skip
    return Phases(own[0].node, {kind: found[0].at_ms for kind, found in chosen.items() if found})


def outcome_of(events: Sequence[Event]) -> Outcome:
    """Return how the incident has ended. `events` are in causal order."""
    is_settled = any(event.kind == "fenced" for event in events)
    survivors = () if is_settled else dict.fromkeys(event.node for event in events if event.kind == "kept")
    return replace(_of_recovery(events), kept_by=tuple(survivors))


def _of_recovery(events: Sequence[Event]) -> Outcome:
    last_fencing = {event.subject[0]: event.kind for event in events if event.kind in ("fenced", "not-fenced")}
    not_fenced = tuple(node for node, kind in last_fencing.items() if kind == "not-fenced")
    own = leading_phases(events)
    if not own:
        return Outcome("not-recovered", not_fenced=not_fenced) if not_fenced else _of_workers(events)
    end = _end(events, own)
    done = end.logged
    if not isinstance(done, logged.RecoveryDone):
        return Outcome("not-recovered" if not_fenced else "unknown", not_fenced=not_fenced)
    after_ms = max(0, end.at_ms - own[0].at_ms)
    down, count = done.not_running, done.not_running_count
    if count is None:
        down = _not_started_again(events)
        count = len(down)
        if not count and not (done.quorate and any(event.kind == "started" for event in own)):
            return Outcome("unknown", after_ms, not_fenced=not_fenced)
    return Outcome("not-recovered" if count else "recovered", after_ms, down, count, not_fenced)


def _end(events: Sequence[Event], own: Sequence[Event]) -> Event:
    """Return the last event of the recovery: from the leading crmd, or from another DC after a partition healed."""
    last = [event for event in events if event.is_phase][-1]
    is_taken_over = isinstance(last.logged, logged.RecoveryDone) and last.logged.quorate
    return last if is_taken_over and own[-1].kind != "done" else own[-1]


def _not_started_again(events: Sequence[Event]) -> tuple[str, ...]:
    """Return the resources that failed or were stopped and did not start again. For logs of 0.1.0, which do not list
    them.
    """
    down: set[str] = set()
    started: set[tuple[str, ...]] = set()
    for event in events:
        if isinstance(event.logged, logged.RecoveryResourceFailed):
            place: tuple[str, ...] = (event.logged.resource, event.logged.node)
        elif event.kind in ("stopped", "failed", "start-ordered"):
            place = event.subject
        else:
            if event.kind == "started":
                started.add(event.subject)
            continue
        down.add(place[0])
        started.discard(place)
    return tuple(sorted(down - {resource for resource, _ in started}))


def _of_workers(events: Sequence[Event]) -> Outcome:
    """Return the outcome of an incident in which no crmd saw a loss."""
    if any(event.kind in ("failed", "silent") or isinstance(event.logged, logged.NodeResetting) for event in events):
        return Outcome("unknown")
    workers = [event for event in events if event.kind == "worker"]
    last = {event.subject[:2]: event.logged for event in workers}
    if not last or any(isinstance(event, logged.WorkerFailed) for event in last.values()):
        return Outcome("unknown")
    is_measured = isinstance(workers[0].logged, logged.WorkerFailed) and len({event.node for event in workers}) == 1
    return Outcome("recovered", workers[-1].at_ms - workers[0].at_ms if is_measured else None)
