# SPDX-License-Identifier: GPL-2.0-or-later
"""Groups events into incidents. All reports of one occurrence form an Entry, and related entries form an Incident.

An incident begins with a silent node, a failed resource or worker, a fencing, or the start of a cluster that went down
as a whole. A clean shutdown, a join and a planned move are not incidents.
"""

from __future__ import annotations

from collections.abc import Iterable

from msgspec import Struct

from ha.client.source.log_lines import LogLine
from ha.client.timeline.causality import CALM_MARGIN_MS, CLOCKS_APART_MS, Skew, in_order, skews_shown_by
from ha.client.timeline.events import Event, Kind, recognise
from ha.client.timeline.outage import Outage, outage_of
from ha.client.timeline.outcome import Outcome, Phases, lost_nodes, outcome_of, phases_of
from ha.client.timeline.restarts import last_activity_ms, without_superseded
from ha.lib import log_events as logged

MAX_EVENTS = 50_000
"""If the logs have more events than this, only the newest are used."""
QUIET_MS = 10_000
"""An incident with no recovery in progress ends after this long without an event."""
OPEN_MS = 600_000
"""An incident whose recovery never finishes in the logs ends after this long without an event."""

_BEGINS_AGAIN: dict[Kind, tuple[Kind, ...]] = {"start-ordered": ("started",), "fencing": ("fenced", "not-fenced")}
"""For each kind of request, the kinds of results that count as new occurrences once the request is repeated."""
_TROUBLE: tuple[Kind, ...] = (
    "worker",
    "silent",
    "loss-seen",
    "fencing",
    "fenced",
    "not-fenced",
    "failed",
    "disconnected",
    "restarted",
)
_LOSSES: tuple[Kind, ...] = ("silent", "in-doubt", "loss-seen", "failed", "disconnected")
_ONE_WITNESS: tuple[Kind, ...] = ("decided", "done")
"""Kinds whose events are never merged: two DCs that log the same are in different partitions."""


class Entry(Struct):
    """One occurrence, with the report of each process that logged it, in causal order."""

    events: list[Event]

    @property
    def first(self) -> Event:
        return self.events[0]

    @property
    def at_ms(self) -> int:
        return self.first.at_ms

    @property
    def kind(self) -> Kind:
        return self.first.kind

    @property
    def detail(self) -> str:
        """Return the longest log sentence of the entry. For a start, prefer the DC's, which names the node."""
        phases = [event for event in self.events if event.is_phase and event.kind == "started"]
        return max((event.detail for event in phases or self.events), key=len)

    @property
    def nodes(self) -> list[str]:
        return sorted({event.node for event in self.events})

    @property
    def is_trouble(self) -> bool:
        event = self.first.logged
        if type(event) is logged.WorkerReady:
            return False
        return self.kind in _TROUBLE or isinstance(event, logged.Evicted)


class Incident(Struct):
    entries: list[Entry] = []
    skews: list[Skew] = []
    earlier: list[Event] = []
    """The routine events since the previous incident, such as the stops of a move that then failed."""
    last_activity_ms: int | None = None
    """If the whole cluster went down: the time of the last activity in the logs before that."""

    @property
    def begins_ms(self) -> int:
        return min(entry.at_ms for entry in self.entries)

    @property
    def ends_ms(self) -> int:
        return max(entry.at_ms for entry in self.entries)

    @property
    def lost(self) -> list[str]:
        """The nodes that were lost, each once."""
        return list(dict.fromkeys((*lost_nodes(self.events()), *self._disconnected())))

    def _disconnected(self) -> list[str]:
        return [entry.first.subject[0] for entry in self.entries if entry.kind == "disconnected"]

    @property
    def failures(self) -> list[logged.RecoveryResourceFailed]:
        """Each failed operation of a resource."""
        firsts = (entry.first.logged for entry in self.entries)
        return [event for event in firsts if isinstance(event, logged.RecoveryResourceFailed)]

    @property
    def phases(self) -> Phases | None:
        return phases_of(self.events())

    @property
    def outcome(self) -> Outcome:
        return outcome_of(self.events())

    @property
    def outage(self) -> Outage | None:
        return outage_of(self.events(), self.earlier, self.skews, self.last_activity_ms)

    def events(self) -> list[Event]:
        return [event for entry in self.entries for event in entry.events]


def incidents_in(lines: Iterable[LogLine]) -> list[Incident]:
    """Return every incident in the lines of one or several logs, the oldest first."""
    unique = dict.fromkeys(lines)  # a log may have been given twice
    events = recognise(without_superseded(unique))
    if len(events) > MAX_EVENTS:
        events = sorted(events, key=lambda event: event.at_ms)[-MAX_EVENTS:]
    ordered, inversions = in_order(events)
    answers = [event for event in ordered if event.kind == "power-status"]
    found = _split(_merge([event for event in ordered if event.kind != "power-status"]))
    for incident in found:
        incident.entries = [each for entry in incident.entries for each in (*_answers_before(entry, answers), entry)]
        serials = {event.serial for event in incident.events()}
        incident.skews = skews_shown_by((a, b) for a, b in inversions if a.serial in serials or b.serial in serials)
        if incident.entries[0].first.is_restart:
            incident.last_activity_ms = last_activity_ms(unique, incident.entries[0].at_ms)
    return found


def _answers_before(entry: Entry, answers: list[Event]) -> list[Entry]:
    """Return what fence devices answered during the silence that ended with this entry's declaration of a dead node.

    The answers about a node that has only paused belong to no incident.
    """
    return [
        Entry([answer])
        for report in entry.events
        if isinstance(dead := report.logged, logged.NodeDead)
        for answer in answers
        if (answer.node, answer.subject[0]) == (report.node, dead.node)
        and 0 <= report.at_ms - answer.at_ms <= (dead.silent_ms or 0)
    ]


def _merge(events: list[Event]) -> list[Entry]:
    entries: list[Entry] = []
    latest: dict[tuple[Kind, tuple[str, ...], frozenset[str]], Entry] = {}
    for event in events:
        if event.is_restart:  # what follows is no further report of anything before
            latest.clear()
        key = (event.kind, event.subject, event.side)
        entry = latest.get(key)
        if entry is not None and _belongs_to(event, entry):
            entry.events.append(event)
            continue
        for result in _BEGINS_AGAIN.get(event.kind, ()):
            latest.pop((result, event.subject, event.side), None)
        latest[key] = Entry([event])
        entries.append(latest[key])
    return entries


def _belongs_to(event: Event, entry: Entry) -> bool:
    """Return True if the event is another report of the entry's occurrence. Each process reports an occurrence once."""
    if abs(event.at_ms - entry.at_ms) > CLOCKS_APART_MS or event.kind in _ONE_WITNESS:
        return False
    return all((known.process, type(known.logged)) != (event.process, type(event.logged)) for known in entry.events)


class _OpenIncident:
    """An incident while entries are added to it."""

    def __init__(self, prelude: list[Entry], earlier: list[Event]) -> None:
        self.incident = Incident(prelude, earlier=earlier)
        self._latest_ms = 0
        self._lost_by: dict[str, set[str]] = {}
        """For each crmd that has seen a loss or a failure, the nodes that it has lost."""
        self._recovering: set[str] = set()
        """The nodes in `_lost_by` whose recovery has not finished."""
        self._stalled: set[str] = set()
        """DCs that became idle while resources did not run."""
        self._restarted: set[str] = set()
        """DCs that have logged a restart, and no step of the recovery yet. The wait for quorum may take any time."""

    def add(self, entry: Entry) -> None:
        self.incident.entries.append(entry)
        self._latest_ms = max(self._latest_ms, entry.at_ms)
        for event in entry.events:
            if event.is_restart:
                self._restarted.add(event.node)
            elif event.is_phase:
                self._restarted = set()
            if event.kind == "loss-seen":
                self._recovering.add(event.node)
                self._lost_by.setdefault(event.node, set()).update(lost_nodes([event]))
            elif isinstance(event.logged, logged.RecoveryDone):
                # A DC without quorum does not end the recovery on the other side of a partition.
                others = {node for node in self._recovering if event.node in self._lost_by[node]}
                self._recovering = set() if event.logged.quorate else others
                self._stalled = {event.node} if event.logged.not_running_count else set()

    def takes(self, entry: Entry) -> bool:
        """Return True if the entry belongs to this incident and does not start a new one."""
        if entry.first.is_restart:  # nodes that have started together may each have been a DC
            return bool(self._restarted) and entry.first.node not in self._restarted
        if self._restarted and (self._recovering or not self._restarted.isdisjoint(entry.nodes)):
            return True
        gap_ms = entry.at_ms - self._latest_ms
        if self._recovering:
            return gap_ms <= OPEN_MS
        is_next_loss = entry.kind in _LOSSES and bool(self._lost_by)
        if is_next_loss:
            lost = set[str]().union(*self._lost_by.values())
            return gap_ms <= QUIET_MS and set(entry.nodes) <= lost - self._lost_by.keys()  # the other side's report
        return gap_ms <= QUIET_MS or any(event.is_phase and event.node in self._stalled for event in entry.events)


def _split(entries: list[Entry]) -> list[Incident]:
    found: list[_OpenIncident] = []
    doubts: list[Entry] = []
    routine: list[Event] = []
    for entry in entries:
        if entry.first.is_restart:
            doubts = []
        if found and not doubts and found[-1].takes(entry):
            found[-1].add(entry)
        elif entry.is_trouble:
            prelude = [each for each in doubts if entry.at_ms - each.at_ms <= CALM_MARGIN_MS]
            found.append(_OpenIncident(prelude, routine))
            found[-1].add(entry)
            doubts, routine = [], []
        else:
            routine += entry.events
            # Alone, a doubt is harmless: a node shuts down cleanly, or the view is confirmed.
            doubts = [*doubts, entry] if entry.kind == "in-doubt" else []
    return [each.incident for each in found]
