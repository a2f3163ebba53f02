# SPDX-License-Identifier: GPL-2.0-or-later
"""The JSON form of a time line, for `ha timeline` and the HTTP API."""

from __future__ import annotations

from ha.client.timeline.incidents import Incident
from ha.client.timeline.reading import Timeline
from ha.client.timeline.titles import title_of


def as_document(timeline: Timeline) -> dict[str, object]:
    """Return the JSON form. Times are Unix milliseconds by each node's clock; phases count from the loss."""
    return {
        "incidents": [_incident_fields(incident) for incident in timeline.incidents],
        "logs": [
            {
                "path": log.name,
                "nodes": sorted({line.node for line in log.lines}),
                "begins_ms": log.begins_ms,
                "unreadable_lines": log.unreadable,
                "is_cut": log.is_cut,
            }
            for log in timeline.logs.files
        ],
        "unasked": timeline.logs.unasked,
    }


def _incident_fields(incident: Incident) -> dict[str, object]:
    phases = incident.phases
    return {
        "title": title_of(incident),
        "begins_ms": incident.begins_ms,
        "ends_ms": incident.ends_ms,
        "lost": incident.lost,
        "failures": [{"resource": f.resource, "operation": f.operation, "node": f.node} for f in incident.failures],
        "outcome": incident.outcome,
        "outage": incident.outage,
        "phases": {} if phases is None else dict(phases.since_loss_ms()),
        "phases_by": None if phases is None else phases.node,
        "clock_skews": [{"slow": skew.slow, "fast": skew.fast, "at_least_ms": skew.ms} for skew in incident.skews],
        "events": [
            {
                "at_ms": entry.at_ms,
                "what": entry.kind,
                "subject": list(entry.first.subject),
                "detail": entry.detail,
                "told_by": [{"node": e.node, "module": e.module, "pid": e.pid, "at_ms": e.at_ms} for e in entry.events],
            }
            for entry in incident.entries
        ],
    }
