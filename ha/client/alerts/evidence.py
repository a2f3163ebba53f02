# SPDX-License-Identifier: GPL-2.0-or-later
"""What a review knows: the failures in the DC's time line, and the errors of `ha status`."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence

from msgspec import Struct

from ha.cib.language.node_names import node_key
from ha.client.alerts.model import ALL_NODES, Case, Cause
from ha.client.problems import Problem
from ha.client.status.model import Status
from ha.client.timeline.causality import CALM_MARGIN_MS
from ha.client.timeline.events import Event
from ha.client.timeline.incidents import Entry, Incident
from ha.client.timeline.titles import WHOLE_CLUSTER_DOWN
from ha.lib import log_events as logged
from ha.pe.core.status.failcounts import base_name

MAX_TRACKED = 200
"""The most errors, and the most failed resources of one case. It bounds the history."""
RESTART_MARGIN_MS = 1_000
"""A DC may read the alerts and log the cluster's restart in one step. The restart must count as the later one."""


class Evidence(Struct, frozen=True):
    node: str
    now_ms: int
    status: Status
    incidents: Sequence[Incident] = ()
    configured_ms: int = 0
    """When this DC first saw the alert."""

    def failures_after(self, since_ms: int) -> list[Cause]:
        """Return the failures after this time."""
        return [cause for event in self._events_after(since_ms) for cause in _causes(event)]

    def causes_after(self, since_ms: int) -> list[Cause]:
        """Return the failures after this time that need a message: not those in a trial, or of a stopped resource."""
        wanted = {each.id for each in self.status.resources if each.wanted}
        events = (each for each in self._events_after(since_ms) if _matters(each, wanted))
        return [cause for event in events for cause in _causes(event)]

    def _events_after(self, since_ms: int) -> Iterator[Event]:
        return (event for incident in self.incidents for event in incident.events() if _known_at_ms(event) > since_ms)

    def errors(self, known_offline: Collection[str]) -> dict[str, Problem]:
        """Return the errors by their keys, except the mere absence of these nodes."""
        errors = ((key, each) for key, each in self.problems.items() if each.severity == "error")
        found = [(k, e) for k, e in errors if e.code != "node-offline" or node_key(e.subjects[0]) not in known_offline]
        return dict(found[:MAX_TRACKED])

    def incidents_of(self, case: Case) -> list[Incident]:
        """Return the incidents that have a cause of the case. An earlier DC may have dated that cause."""
        times = [case.began_ms, *(cause.at_ms for cause in case.causes)]
        first, last = min(times) - CALM_MARGIN_MS, max(times) + CALM_MARGIN_MS
        subjects = {cause.subject for cause in case.causes}
        found = (each for each in self.incidents if each.ends_ms >= first and each.begins_ms <= last)
        own = (_without_others(each, first, last, subjects) for each in found)
        return [each for each in own if each.entries]

    @property
    def problems(self) -> dict[str, Problem]:
        """The problems by their keys. A key is the id with the extent, so that a further lost instance is reported."""
        return {f"{each.id} {self.status.extent_of(each)}".rstrip(): each for each in self.status.problems}

    @property
    def lost_nodes(self) -> set[str]:
        return {node_key(each.name) for each in self.status.nodes if each.lost or "pending-recovery" in each.flags}

    @property
    def missing_resources(self) -> list[str]:
        return [each.id for each in self.status.resources if each.is_missing]

    @property
    def is_current(self) -> bool:
        """False while the status is still the one that the previous DC wrote."""
        return node_key(self.status.dc or "") == self.node

    @property
    def is_changing(self) -> bool:
        status = self.status
        return status.is_busy or status.dc is None or any(each.state == "pending" for each in status.nodes)


def _without_others(incident: Incident, first_ms: int, last_ms: int, subjects: Collection[str]) -> Incident:
    """Return the incident without the events that belong to earlier failures, or to later ones of other subjects.

    Only the DC logs the end of a recovery. In the log of a node that has become the DC since, one incident therefore
    runs into the next.
    """
    failures = [cause for event in incident.events() for cause in _causes(event)]
    later = [each.at_ms for each in failures if each.at_ms > last_ms and each.subject not in subjects]
    has_earlier = any(each.at_ms < first_ms for each in failures)

    def is_own(event: Event) -> bool:
        return (not has_earlier or event.at_ms >= first_ms) and (not later or event.at_ms < min(later))

    entries = [Entry(events) for entry in incident.entries if (events := list(filter(is_own, entry.events)))]
    return Incident(entries, incident.skews, [] if has_earlier else incident.earlier, incident.last_activity_ms)


def _known_at_ms(event: Event) -> int:
    """Return the time that counts for alerts. A restart is dated before the DC had quorum, or had read any alert."""
    return event.written_ms + RESTART_MARGIN_MS if event.is_restart else event.at_ms


def _matters(event: Event, wanted: Collection[str]) -> bool:
    failed = event.logged
    if not isinstance(failed, logged.RecoveryResourceFailed):
        return True
    return not failed.on_trial and (base_name(failed.resource) in wanted or failed.operation == "stop")


def _causes(event: Event) -> Iterator[Cause]:
    match event.logged:
        case logged.RecoveryNodesLost(_, nodes):
            yield from (Cause("node", node_key(node), f"{node} was lost", event.at_ms) for node in nodes)
        case logged.RecoveryClusterRestarted():
            yield Cause("node", ALL_NODES, WHOLE_CLUSTER_DOWN, _known_at_ms(event))
        case logged.RemoteNodeLost(node):
            yield Cause("node", node_key(node), f"{node} was lost", event.at_ms)
        case logged.NodeFenced(node):
            yield Cause("node", node_key(node), f"{node} was fenced", event.at_ms)
        case logged.FencingFailed(node):
            yield Cause("fencing", node_key(node), f"fencing of {node} failed", event.at_ms)
        case logged.RecoveryResourceFailed(_, resource, operation, node):
            name = base_name(resource)
            yield Cause("resource", name, f"{operation} of {name} failed on {node}", event.at_ms)
