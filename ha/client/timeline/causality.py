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
from collections.abc import Iterator
from itertools import pairwise

from msgspec import Struct

from ha.client.timeline.events import CAUSAL_RANK, Event

SHOWN_SKEW_MS = 20
"""The least clock skew that is reported. A smaller difference may be a delay in logging."""

CALM_MARGIN_MS = 2_000
"""The largest difference between timestamps that NTP and logging delays on a busy machine explain."""
CLOCKS_APART_MS = 60_000
"""Events whose timestamps differ by more than this are never matched with each other."""


class Skew(Struct, frozen=True):
    """The clock of `slow` is at least `ms` behind that of `fast`."""

    slow: str
    fast: str
    ms: int


def in_order(events: list[Event]) -> tuple[list[Event], list[Skew]]:
    """Return the events sorted by cause and then by time, and the clock skews that this order reveals."""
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
    return ordered, _skews(events, edges)


def _edges(events: list[Event]) -> Iterator[tuple[int, int]]:
    """Yield (cause, effect) pairs as indexes into `events`."""
    yield from _within_processes(events)
    yield from _views(events)
    yield from _starts(events)
    yield from _fencings(events)


def _views(events: list[Event]) -> Iterator[tuple[int, int]]:
    """Yield an edge from the proposal of a view to each report that the view was agreed."""
    agreed: dict[tuple[tuple[str, ...], frozenset[str]], list[int]] = defaultdict(list)
    proposed: dict[tuple[tuple[str, ...], frozenset[str]], list[int]] = defaultdict(list)
    for number, event in enumerate(events):
        if event.kind in ("proposed", "view-agreed"):
            (proposed if event.kind == "proposed" else agreed)[event.subject, event.side].append(number)
    for subject, effects in agreed.items():
        # If a view number was proposed twice, the logs do not show which proposal was agreed.
        if len(proposed[subject]) == 1:
            yield from ((proposed[subject][0], effect) for effect in effects)


def _within_processes(events: list[Event]) -> Iterator[tuple[int, int]]:
    processes: dict[tuple[str, str, int], list[int]] = defaultdict(list)
    for number, event in enumerate(events):
        if not event.is_retold:
            processes[event.process].append(number)
    for numbers in processes.values():
        numbers.sort(key=lambda n: events[n].serial)
        yield from pairwise(numbers)


def _starts(events: list[Event]) -> Iterator[tuple[int, int]]:
    """Yield edges from the DC's start request to the node's result, and from that to the DC's acknowledgement."""
    ordered: dict[tuple[str, ...], list[int]] = defaultdict(list)
    results: dict[tuple[str, ...], list[int]] = defaultdict(list)
    acknowledged: dict[tuple[tuple[str, ...], tuple[str, str, int]], list[int]] = defaultdict(list)
    for number, event in enumerate(events):
        if event.kind == "start-ordered":
            ordered[event.subject].append(number)
        elif event.kind == "started" and event.is_phase:
            acknowledged[event.subject, event.process].append(number)
        elif event.kind == "started":
            results[event.subject].append(number)
    for numbers in acknowledged.values():
        numbers.sort(key=lambda n: events[n].serial)
    for subject, orders in ordered.items():
        candidates = sorted(results[subject], key=lambda n: events[n].at_ms)
        taken: set[int] = set()
        for order in _by_serial(events, orders):
            acks = acknowledged[subject, events[order].process]
            place = bisect_right(acks, events[order].serial, key=lambda n: events[n].serial)
            ack = acks[place] if place < len(acks) else order
            result = _result(events, order, ack, candidates, taken)
            if result is not None:
                taken.add(result)
                yield order, result
                if ack != order:
                    yield result, ack


def _result(events: list[Event], order: int, ack: int, results: list[int], taken: set[int]) -> int | None:
    """Return the index of the result that belongs to a start request, or None if there is no unique candidate.

    The search between the request and its acknowledgement first assumes synchronised clocks, then skewed ones.
    """
    for margin_ms in (CALM_MARGIN_MS, CLOCKS_APART_MS):
        begin = bisect_left(results, events[order].at_ms - margin_ms, key=lambda n: events[n].at_ms)
        end = bisect_right(results, events[ack].at_ms + margin_ms, key=lambda n: events[n].at_ms)
        near = [n for n in results[begin:end] if n not in taken]
        if near:
            return near[0] if len(near) == 1 else None
    return None


def _fencings(events: list[Event]) -> Iterator[tuple[int, int]]:
    """Yield an edge from the DC's fencing request to each report that the fencing succeeded."""
    orders: dict[tuple[str, ...], list[int]] = defaultdict(list)
    acks: dict[tuple[tuple[str, ...], tuple[str, str, int], bool], list[int]] = defaultdict(list)
    for number, event in enumerate(events):
        if event.kind == "fencing" and event.is_phase:
            orders[event.subject].append(number)
        elif event.kind == "fenced":
            acks[event.subject, event.process, event.is_phase].append(number)
    for (subject, _, _), numbers in acks.items():
        if len(orders[subject]) == len(numbers):
            yield from zip(_by_serial(events, orders[subject]), _by_serial(events, numbers), strict=True)


def _by_serial(events: list[Event], numbers: list[int]) -> list[int]:
    """Sort event indexes by timestamp, and then by position in the log."""
    return sorted(numbers, key=lambda n: (events[n].at_ms, events[n].serial))


def _skews(events: list[Event], edges: list[tuple[int, int]]) -> list[Skew]:
    worst: dict[tuple[str, str], int] = {}
    for before, after in edges:
        cause, effect = events[before], events[after]
        ms = cause.at_ms - effect.at_ms
        if cause.node != effect.node and ms >= SHOWN_SKEW_MS:
            pair = (effect.node, cause.node)
            worst[pair] = max(ms, worst.get(pair, 0))
    return [Skew(slow, fast, ms) for (slow, fast), ms in sorted(worst.items())]
