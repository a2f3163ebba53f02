# SPDX-License-Identifier: GPL-2.0-or-later
"""The outage of an incident: from the last sign of life until the resources run again, divided into parts.

Problem. The crmd's phases count from the moment at which it saw the loss. They leave out the detection, and all that
happened under an earlier DC. Their order also varies: a fencing comes after the loss of a node, but before the loss of
a node whose stop has failed.

Rule. Each activity in the logs covers a span of time. Every millisecond of the outage belongs to the first activity in
`PRECEDENCE` that covers it, so the parts add up to the outage. Times are by the clock of the node that led the
recovery. Those of other nodes are corrected by the skew that the logs reveal.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence
from itertools import groupby, pairwise
from typing import Literal, TypeAlias

from msgspec import Struct
from msgspec.structs import replace

from ha.client.timeline.causality import CALM_MARGIN_MS, CLOCKS_APART_MS, Skew
from ha.client.timeline.events import Event, Kind
from ha.client.timeline.outcome import leading_phases, lost_nodes, outcome_of
from ha.lib import log_events as logged

Activity: TypeAlias = Literal["fencing", "detection", "membership", "starting", "stopping", "scheduling", "waiting"]
PRECEDENCE: tuple[Activity, ...] = ("fencing", "detection", "membership", "starting", "stopping", "scheduling")
"""A time that none of these covers is "waiting": for the takeover grace, for an operator, or for another attempt."""
Accuracy: TypeAlias = Literal["measured", "estimated", "at-least", "at-most"]
QUALIFIERS: dict[Accuracy, str] = {
    "measured": "",
    "estimated": "about ",
    "at-least": "at least ",
    "at-most": "at most ",
}
"""The words before a duration."""

DISPATCH_MS = 500
"""A shorter gap is the time that the DC takes to request the next action, and belongs to the part that follows."""

_ACTIVITY_OF: dict[str, Activity] = {
    "start": "starting", "promote": "starting", "migrate_from": "starting",
    "stop": "stopping", "demote": "stopping", "migrate_to": "stopping",
}  # fmt: skip


class Part(Struct, frozen=True):
    """A span of one activity, in Unix milliseconds."""

    what: Activity
    begins_ms: int
    ends_ms: int


class Outage(Struct, frozen=True):
    begins_ms: int
    """The last sign of life of the node or resource that failed first."""
    duration_ms: int | None
    """None if the logs do not show that the resources run again. The parts then end with the last event."""
    accuracy: Accuracy
    """`estimated` for the loss of a node on corosync, and `at-least` if the logs do not show the last sign of life.

    `at-most` if the whole cluster went down, at some time after the last activity in the logs.
    """
    has_starts: bool
    """False if no resource had to start. The duration then lasts until the DC is idle."""
    parts: tuple[Part, ...]
    """In order, and without gaps."""

    def totals_ms(self) -> dict[Activity, int]:
        """Return the sum of each activity's parts, in the order in which the activities begin."""
        totals: dict[Activity, int] = {}
        for part in self.parts:
            totals[part.what] = totals.get(part.what, 0) + part.ends_ms - part.begins_ms
        return totals


def outage_of(
    events: Sequence[Event], earlier: Sequence[Event], skews: Sequence[Skew], last_activity_ms: int | None = None
) -> Outage | None:
    """Return the outage, or None if no crmd saw a loss or a failure.

    `events` are those of the incident and `earlier` those since the previous one, both in causal order.
    `last_activity_ms` is the last sign of life of a cluster that went down as a whole.
    """
    own = leading_phases(events)
    if not own:
        return None
    is_recovered = outcome_of(events).state == "recovered"
    leader = own[0].node
    lost = set(lost_nodes(events)) - {leader}
    ahead_ms = {skew.fast: skew.ms for skew in skews if skew.slow == leader}
    ahead_ms |= {skew.slow: -skew.ms for skew in skews if skew.fast == leader}
    # A lost node's own account counts until it sees the others as lost: from then on it is another partition.
    counted: list[Event] = []
    partitioned: set[str] = set()
    for event in events:
        if event.node in lost and isinstance(event.logged, logged.RecoveryNodesLost | logged.NodeDead):
            partitioned.add(event.node)
        if event.node not in partitioned or event.kind == "started":
            counted.append(replace(event, at_ms=event.at_ms - ahead_ms.get(event.node, 0)))

    losses = list(_losses(counted, leader, last_activity_ms))
    first, accuracy = min(losses, key=lambda loss: loss[0].begins_ms)
    fencings = list(_fencings(counted))
    if any(not is_requested and span.begins_ms <= first.ends_ms for span, is_requested in fencings):
        accuracy = "at-least"  # the reason for that fencing is in a log that is missing
        first = min(first, *(span for span, _ in fencings), key=lambda span: span.begins_ms)
    phases = [event for event in counted if event.is_phase]
    starts = [event.at_ms for event in phases if event.kind == "started" and event.node not in partitioned]
    ends_ms = max(starts) if is_recovered and starts else max(event.at_ms for event in phases)
    ends_ms = max(ends_ms, first.begins_ms)
    planned = _planned_work(first, earlier, counted) if first.what in ("starting", "stopping") else []
    begins_ms = min(span.begins_ms for span in (first, *planned))
    spans = [*planned, *(span for span, _ in (*losses, *fencings)), *_work(counted, leader)]
    duration_ms = ends_ms - begins_ms if is_recovered else None
    return Outage(begins_ms, duration_ms, accuracy, bool(starts), _divide(begins_ms, ends_ms, spans))


def _planned_work(failed: Part, earlier: Sequence[Event], events: Sequence[Event]) -> list[Part]:
    """Return the operations that led up to a failed start or stop, from the first stop of a resource that is needed.

    If a move or a restart goes wrong, the outage begins when it stops the service, and not at the failure.
    """
    needed = {event.subject[0] for event in events if event.kind in ("start-ordered", "started", "failed")}
    chain: list[Part] = []
    count, begins_ms = 0, failed.begins_ms
    for event in reversed(earlier):
        if begins_ms - event.at_ms > CALM_MARGIN_MS:
            break
        if isinstance(event.logged, logged.OperationFinished):
            chain.append(span := _operation(event.logged, event.at_ms))
            begins_ms = min(begins_ms, span.begins_ms)
            if event.kind == "stopped" and event.subject[0] in needed:
                count = len(chain)
    return chain[:count]


def _operation(finished: logged.OperationFinished, at_ms: int) -> Part:
    return Part(_ACTIVITY_OF[finished.operation], at_ms - finished.duration_ms, at_ms)


def _losses(events: Sequence[Event], leader: str, last_activity_ms: int | None) -> Iterator[tuple[Part, Accuracy]]:
    """Yield for each failure and each lost node the span from its last sign of life until a crmd saw it."""
    for event in events:
        match event.logged:
            case logged.RecoveryResourceFailed(operation=operation, silent_ms=silent_ms):
                span = Part(_ACTIVITY_OF.get(operation, "detection"), event.at_ms - (silent_ms or 0), event.at_ms)
                yield span, "at-least" if silent_ms is None else "measured"
            case logged.RecoveryClusterRestarted():
                span = Part("waiting", min(last_activity_ms or event.at_ms, event.at_ms), event.at_ms)
                yield span, "at-least" if last_activity_ms is None else "at-most"
            case logged.RecoveryNodesLost(nodes=nodes) if event.node == leader:
                yield from (_silence(node, event, events) for node in nodes)


def _silence(node: str, loss: Event, events: Sequence[Event]) -> tuple[Part, Accuracy]:
    """Return the silence of a lost node, by the heartbeat of the node that saw the loss or else by another's."""
    reports = [event for event in events if event.kind == "silent" and event.subject == (node,)]
    reports = [each for each in reports if abs(each.at_ms - loss.at_ms) <= CLOCKS_APART_MS]
    report = min(reports, key=lambda each: (each.node != loss.node, abs(each.at_ms - loss.at_ms)), default=loss)
    dead, (seen_ms, ends_ms) = report.logged, sorted((report.at_ms, loss.at_ms))
    if not isinstance(dead, logged.NodeDead) or dead.silent_ms is None:
        earliest_ms = min((each.at_ms for each in reports if seen_ms - each.at_ms <= CALM_MARGIN_MS), default=seen_ms)
        return Part("detection", min(earliest_ms, seen_ms), ends_ms), "at-least"
    span = Part("detection", min(report.at_ms - dead.silent_ms, seen_ms), ends_ms)
    return span, "estimated" if dead.is_estimate else "measured"


def _fencings(events: Sequence[Event]) -> Iterator[tuple[Part, bool]]:
    """Yield the span of each fencing, and whether the logs have the request that began it."""
    requested: dict[str, int] = {}
    for event in events:
        if event.kind == "fencing":
            requested.setdefault(event.subject[0], event.at_ms)
        elif event.kind in ("fenced", "not-fenced"):
            requested_ms = requested.pop(event.subject[0], None)
            if requested_ms is not None:
                yield Part("fencing", requested_ms, event.at_ms), True
            if isinstance(event.logged, logged.NodeFenced) and event.logged.duration_ms:
                span = Part("fencing", event.at_ms - event.logged.duration_ms, event.at_ms)
                asked = (each for each in events if each.kind == "fencing" and each.subject == event.subject)
                yield span, any(each.at_ms <= span.begins_ms + DISPATCH_MS for each in asked)
    yield from ((Part("fencing", at_ms, events[-1].at_ms), True) for at_ms in requested.values())


def _work(events: Sequence[Event], leader: str) -> Iterator[Part]:
    """Yield the spans in which the cluster agrees on a view, schedules, and stops or starts resources."""
    sent: dict[tuple[str, ...], int] = {}
    before: dict[str, tuple[Kind, int]] = {}
    """For each crmd, its last phase."""
    for event in events:
        if isinstance(event.logged, logged.OperationFinished):
            yield _operation(event.logged, event.at_ms)
        if not event.is_phase:
            continue
        kind_before, since_ms = before.get(event.node, (event.kind, event.at_ms))
        before[event.node] = "restarted" if event.is_restart else event.kind, event.at_ms  # then it waits for nodes
        if event.kind == "start-ordered":
            sent[event.subject] = event.at_ms
        elif event.kind == "started" and event.subject in sent:
            yield Part("starting", sent.pop(event.subject), event.at_ms)
        elif event.kind == "view-agreed" and kind_before == "loss-seen" and event.node == leader:
            yield Part("membership", since_ms, event.at_ms)
        elif event.kind == "decided" and kind_before in ("loss-seen", "view-agreed", "fenced"):
            yield Part("scheduling", since_ms, event.at_ms)


def _divide(begins_ms: int, ends_ms: int, spans: Sequence[Part]) -> tuple[Part, ...]:
    """Divide the time between the bounds into consecutive parts, each with the leading activity of that time."""
    changes: dict[int, Counter[Activity]] = {begins_ms: Counter(), ends_ms: Counter()}
    for span in spans:
        start, end = max(span.begins_ms, begins_ms), min(span.ends_ms, ends_ms)
        if start < end:
            changes.setdefault(start, Counter())[span.what] += 1
            changes.setdefault(end, Counter())[span.what] -= 1
    active: Counter[Activity] = Counter()
    pieces: list[Part] = []
    for start, end in pairwise(sorted(changes)):
        active.update(changes[start])
        piece = Part(next((what for what in PRECEDENCE if active[what]), "waiting"), start, end)
        if pieces and pieces[-1].what == "waiting" and start - pieces[-1].begins_ms < DISPATCH_MS:
            piece = replace(piece, begins_ms=pieces.pop().begins_ms)
        pieces.append(piece)
    runs = (list(run) for _, run in groupby(pieces, key=lambda piece: piece.what))
    parts = tuple(replace(run[0], ends_ms=run[-1].ends_ms) for run in runs)
    assert sum(part.ends_ms - part.begins_ms for part in parts) == ends_ms - begins_ms
    return parts
