# SPDX-License-Identifier: GPL-2.0-or-later
"""Orders the events of several nodes whose clocks may differ.

Problem. Sorting by timestamp can put an effect before its cause.

Rule. Known causes come first, and timestamps decide the rest. These orders are known:

* The lines of one process are in order.
* The DC requests a start, the node logs the result, and then the DC logs that it received it.
* A fencing request precedes its confirmation.
* A membership view is proposed before it is agreed.

Where this contradicts the timestamps, the least clock skew that explains it is reported.

Source: L. Lamport, Time, Clocks, and the Ordering of Events in a Distributed System (1978).
"""

from __future__ import annotations

import heapq
from bisect import bisect_left, bisect_right
from collections import defaultdict
from collections.abc import Iterable, Iterator
from itertools import pairwise
from typing import TypeAlias

from msgspec import Struct

from ha.client.timeline.events import CAUSAL_RANK, Event, Kind
from ha.lib.log_events import ViewAgreed

SHOWN_SKEW_MS = 20
"""The least clock skew that is reported. A smaller difference may be a delay in logging."""

CALM_MARGIN_MS = 2_000
"""The largest difference between timestamps that NTP and logging delays on a busy machine explain."""
CLOCKS_APART_MS = 60_000
"""Events whose timestamps differ by more than this are never matched with each other."""
CLOCKS_STEADY_MS = 3_600_000
"""Two clocks that agree at one moment are taken to agree for this long before and after it."""

Inversion: TypeAlias = tuple[Event, Event]
"""A cause, and its effect on another node, which has the earlier timestamp."""


class Skew(Struct, frozen=True):
    """The clock of `slow` is at least `ms` behind that of `fast`."""

    slow: str
    fast: str
    ms: int


class _Clocks:
    """Compares two nodes' clocks by the views that both have logged, which they do at almost the same time."""

    def __init__(self, events: list[Event]) -> None:
        self._views: dict[str, list[Event]] = defaultdict(list)
        """Each node's agreed views, oldest first."""
        for number in _by_time(events, "view-agreed"):
            self._views[events[number].node].append(events[number])

    def agree(self, event: Event, node: str) -> bool:
        """Return True if the node's clock is known to agree with that of the event's node, at the event's time."""
        return node == event.node or any(
            (own.subject, own.side) == (other.subject, other.side)
            for own in self._near(event.node, event.at_ms, CLOCKS_STEADY_MS)
            for other in self._near(node, own.at_ms, CALM_MARGIN_MS)
        )

    def _near(self, node: str, at_ms: int, margin_ms: int) -> list[Event]:
        views = self._views[node]
        begin = bisect_left(views, at_ms - margin_ms, key=lambda each: each.at_ms)
        return views[begin : bisect_right(views, at_ms + margin_ms, key=lambda each: each.at_ms)]


def in_order(events: list[Event]) -> tuple[list[Event], list[Inversion]]:
    """Return the events sorted by cause and then by time, and the places where that contradicts the clocks."""
    edges = sorted(set(_edges(events)))
    followers: dict[int, list[int]] = defaultdict(list)
    causes = [0] * len(events)
    for before, after in edges:
        followers[before].append(after)
        causes[after] += 1
    keys = [(event.at_ms, CAUSAL_RANK[event.kind], event.node, event.module, event.serial, n)
            for n, event in enumerate(events)]  # fmt: skip
    ready = [keys[n] for n, count in enumerate(causes) if count == 0]
    heapq.heapify(ready)
    waiting = sorted(key for key in keys if causes[key[-1]])
    waiting.reverse()
    done = [False] * len(events)
    ordered: list[Event] = []
    while len(ordered) < len(events):
        if not ready:
            # Forged or damaged lines can contradict each other: then the clock decides.
            while done[waiting[-1][-1]]:
                waiting.pop()
            ready.append(waiting.pop())
        number = heapq.heappop(ready)[-1]
        if done[number]:
            continue
        done[number] = True
        ordered.append(events[number])
        for after in followers[number]:
            causes[after] -= 1
            if causes[after] == 0:
                heapq.heappush(ready, keys[after])
    pairs = ((events[before], events[after]) for before, after in edges)
    return ordered, [(a, b) for a, b in pairs if a.node != b.node and a.at_ms - b.at_ms >= SHOWN_SKEW_MS]


def _edges(events: list[Event]) -> Iterator[tuple[int, int]]:
    """Yield (cause, effect) pairs as indexes into `events`."""
    yield from _within_processes(events)
    yield from _views(events)
    clocks = _Clocks(events)
    yield from _starts(events, clocks)
    yield from _fencings(events, clocks)


def _views(events: list[Event]) -> Iterator[tuple[int, int]]:
    """Yield an edge from the proposal of a view to each report that the view was agreed."""
    agreed: dict[tuple[tuple[str, ...], frozenset[str]], list[int]] = defaultdict(list)
    proposed: dict[tuple[tuple[str, ...], frozenset[str]], list[int]] = defaultdict(list)
    for number, event in enumerate(events):
        if event.kind in ("proposed", "view-agreed"):
            (proposed if event.kind == "proposed" else agreed)[event.subject, event.side].append(number)
    for subject, effects in agreed.items():
        # If a view number was proposed or agreed twice, the logs do not show which proposal led to which view.
        nodes = [events[each].node for each in effects if isinstance(events[each].logged, ViewAgreed)]
        if len(proposed[subject]) == 1 and len(nodes) == len(set(nodes)):
            yield from ((proposed[subject][0], effect) for effect in effects)


def _within_processes(events: list[Event]) -> Iterator[tuple[int, int]]:
    processes: dict[tuple[str, str, int], list[int]] = defaultdict(list)
    for number, event in enumerate(events):
        if not event.is_retold:
            processes[event.process].append(number)
    for numbers in processes.values():
        numbers.sort(key=lambda n: events[n].serial)
        yield from pairwise(numbers)


def _starts(events: list[Event], clocks: _Clocks) -> Iterator[tuple[int, int]]:
    """Yield edges from the DC's start request to the node's result, and from that to the DC's acknowledgement."""
    results: dict[tuple[str, ...], list[int]] = defaultdict(list)
    for number in _by_time(events, "started"):
        if not events[number].is_phase:
            results[events[number].subject].append(number)
    taken: set[int] = set()
    for request, ack in _acknowledged(events, "start-ordered", "started"):
        result = _report(events, clocks, (request, ack), results[events[request].subject], taken)
        if result is not None:
            yield from ((request, result), (result, ack))


def _fencings(events: list[Event], clocks: _Clocks) -> Iterator[tuple[int, int]]:
    """Yield an edge from the DC's fencing request to each other process's report that the fencing succeeded."""
    reports: dict[tuple[str, ...], dict[tuple[str, str, int], list[int]]] = defaultdict(lambda: defaultdict(list))
    for number in _by_time(events, "fenced"):
        if not events[number].is_phase:
            reports[events[number].subject][events[number].process].append(number)
    taken: set[int] = set()
    for request, ack in _acknowledged(events, "fencing", "fenced"):
        for numbers in reports[events[request].subject].values():
            if (report := _report(events, clocks, (request, ack), numbers, taken)) is not None:
                yield request, report


def _acknowledged(events: list[Event], asked: Kind, answered: Kind) -> list[tuple[int, int]]:
    """Return each request of a DC with its acknowledgement. One that failed has none, and so no report either."""
    pending: dict[tuple[tuple[str, ...], tuple[str, str, int]], int] = {}
    pairs = []
    for number, event in sorted(enumerate(events), key=lambda each: each[1].serial):
        key = event.subject, event.process
        if event.is_phase and event.kind == asked:
            pending[key] = number
        elif event.is_phase and event.kind == answered and key in pending:
            pairs.append((pending.pop(key), number))
    return sorted(pairs, key=lambda pair: events[pair[0]].at_ms)


def _report(
    events: list[Event], clocks: _Clocks, span: tuple[int, int], reports: list[int], taken: set[int]
) -> int | None:
    """Return the one of a node's reports that belongs to a request, and add it to `taken`. None if none is unique.

    `span` has the request and its acknowledgement. The search between them first assumes synchronised clocks. It then
    assumes skewed ones, unless they are known to agree: the report may be missing, as after a power cut.
    """
    request, ack = events[span[0]], events[span[1]]
    for margin_ms in (CALM_MARGIN_MS, CLOCKS_APART_MS):
        begin = bisect_left(reports, request.at_ms - margin_ms, key=lambda n: events[n].at_ms)
        end = bisect_right(reports, ack.at_ms + margin_ms, key=lambda n: events[n].at_ms)
        if near := [n for n in reports[begin:end] if n not in taken]:
            if len(near) > 1 or (margin_ms > CALM_MARGIN_MS and clocks.agree(request, events[near[0]].node)):
                return None
            taken.add(near[0])
            return near[0]
    return None


def _by_time(events: list[Event], kind: Kind) -> list[int]:
    """Return the indexes of the events of one kind, sorted by timestamp and then by position in the log."""
    numbers = (number for number, event in enumerate(events) if event.kind == kind)
    return sorted(numbers, key=lambda n: (events[n].at_ms, events[n].serial))


def skews_shown_by(inversions: Iterable[Inversion]) -> list[Skew]:
    """Return the least skew that explains the inversions, for each pair of nodes."""
    worst: dict[tuple[str, str], int] = {}
    for cause, effect in inversions:
        pair = (effect.node, cause.node)
        worst[pair] = max(cause.at_ms - effect.at_ms, worst.get(pair, 0))
    return [Skew(slow, fast, ms) for (slow, fast), ms in sorted(worst.items())]
