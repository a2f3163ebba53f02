# SPDX-License-Identifier: GPL-2.0-or-later
"""The metrics of the last recovery in this node's log: when it began, how long each phase took, and its result."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

from ha.client.metrics.family import Family, duration_families, single_value
from ha.client.source.log_lines import read_log
from ha.client.timeline.incidents import Incident, incidents_in
from ha.client.timeline.release_0_1 import PHASE_MARK

MAX_LOG_BYTES = 8 * 1024 * 1024
"""At most this much is read from the end of each log file, to keep a scrape fast."""
_PHASE_MARKS = (b'"name":"recovery-', PHASE_MARK)
"""Only log lines that contain one of these texts are parsed."""


def last_recovery(paths: list[Path]) -> Incident | None:
    """Return the last incident with phases, or None if there is none. Raises OSError."""
    lines = [line for path in paths for line in read_log(path, containing=_PHASE_MARKS, max_bytes=MAX_LOG_BYTES).lines]
    return next((incident for incident in reversed(incidents_in(lines)) if incident.phases is not None), None)


def families_of(incident: Incident) -> Iterator[Family]:
    phases = incident.phases
    assert phases is not None, "last_recovery returns only incidents with phases"
    help = "When the last loss or failure was seen, in Unix seconds."
    yield single_value("ha_failover_loss_seen_timestamp_seconds", help, phases.at_ms["loss-seen"] / 1000, "seconds")
    yield from duration_families(
        "ha_failover_phase",
        "When each phase of the last recovery was over, since its loss was seen. A node that is not the DC knows the "
        "first ones only.",
        [(since_ms, {"phase": kind.replace("-", "_")}) for kind, since_ms in phases.since_loss_ms().items()],
    )
    state = incident.outcome.state
    if state != "unknown":
        yield single_value(
            "ha_failover_recovered",
            "1 if the resources that the last loss or failure affected run again, else 0. Only the DC of that "
            "recovery knows it.",
            int(state == "recovered"),
        )
