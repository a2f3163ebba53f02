# SPDX-License-Identifier: GPL-2.0-or-later
"""The title of an incident: its cause in a few words, made from its events' fields and never from a log line."""

from __future__ import annotations

from collections import Counter, defaultdict

from ha.client.timeline.events import Event
from ha.client.timeline.incidents import Incident
from ha.client.timeline.release_0_1 import WorkerReplaced
from ha.lib import log_events as logged

WHOLE_CLUSTER_DOWN = "the whole cluster went down"


def title_of(incident: Incident) -> str:
    """Return a title such as "n1 lost" or "monitor of web failed on n2 (3 times)"."""
    causes = [f"{', '.join(lost)} lost"] if (lost := incident.lost) else []
    if any(isinstance(event.logged, logged.RecoveryClusterRestarted) for event in incident.events()):
        causes.insert(0, WHOLE_CLUSTER_DOWN)
    elif (first := incident.entries[0].first).is_restart:
        causes.insert(0, f"{', '.join(first.subject)} went down and started again, without quorum so far")
    places: dict[str, Counter[str]] = defaultdict(Counter)
    for failure in (each for each in incident.failures if each.resource not in lost):  # not its connection
        places[f"{failure.operation} of {failure.resource}"][failure.node] += 1
    if not causes and not places:
        for event in (entry.first for entry in incident.entries):
            if isinstance(event.logged, logged.WorkerFailed | WorkerReplaced) and event.logged.pid:
                places[event.logged.worker][event.node] += 1
    for what, counts in places.items():
        nodes = (node if count == 1 else f"{node} ({count} times)" for node, count in counts.items())
        causes.append(f"{what} failed on {', '.join(nodes)}")
    return "; ".join(causes) or _first_trouble(next(entry.first for entry in incident.entries if entry.is_trouble))


def _first_trouble(event: Event) -> str:
    """Return the title of an incident for which no controller has logged a lost node or a failed resource."""
    match event.logged:
        case logged.WorkerFailed(worker) | WorkerReplaced(worker):
            return f"{worker} could not be started on {event.node}"
        case logged.NodeResetting():
            return f"{event.node} reset itself"
        case logged.Evicted():
            return f"{event.node} excluded from the membership"
        case logged.OperationFinished() as finished:
            return f"{finished.operation} of {finished.resource} failed on {event.node}"
    node = event.subject[0]
    fencing = {"fencing": f"fencing of {node}", "fenced": f"{node} fenced", "not-fenced": f"fencing of {node} failed"}
    return fencing.get(event.kind, f"{node} lost")
