# SPDX-License-Identifier: GPL-2.0-or-later
"""The condition `readiness`: every service would survive the loss of any one node. Pure functions.

Its problems are warnings, because the services still run. So `ha status --check` and /health do not depend on it.
"""

from __future__ import annotations

from collections.abc import Iterator

from ha.client.problems import Problem
from ha.client.status.alerts import delivery_findings
from ha.client.status.carriers import carrier_findings
from ha.client.status.live_readiness import live_findings
from ha.client.status.model import Finding, Readiness, Status
from ha.client.status.observations import Observations
from ha.pe.model.cluster import Cluster

NO_ANSWER = ("dc-not-answering", "node-not-answering")
"""The warnings that stand for a check that could not be made. Accepting one does not make that check."""
_NO_RECOVERY = ("fencing-disarmed", "no-fence-device")


def readiness_findings(cluster: Cluster, observed: Observations) -> Iterator[Finding]:
    """Yield a warning for each threat to the next failover, and each part that was not checked."""
    yield from live_findings(cluster, observed)
    yield from carrier_findings(cluster)
    yield from observed.readiness
    yield from delivery_findings(cluster, observed)


def readiness_warnings(status: Status) -> list[Problem]:
    """Return the warnings about readiness that count. They include disabled fencing where a failover needs it."""
    needs_fencing = any(each.needs_fencing for each in status.losses)
    return [
        each for each in status.problems if each.check == "readiness" or (needs_fencing and each.code == "no-fencing")
    ]


def readiness_of(status: Status, *, is_complete: bool, sees_all: bool = True) -> Readiness:
    """Return the readiness of a concluded status.

    `is_complete` is False if a part of readiness, fencing or the workers could not be checked.
    `sees_all` is False for a CIB file and under ACLs, where a resource may only seem to be missing.
    """
    is_unfenceable = any(each.check == "fencing" or each.code in _NO_RECOVERY for each in status.problems)
    if is_unfenceable or readiness_warnings(status):
        return "not-ready"
    if not sees_all:
        return "unknown"
    # What a fenced node's absence costs is for the rehearsal to find: the others may well survive one more loss.
    has_error = any(each.severity == "error" and each.code != "node-offline" for each in status.problems)
    if has_error or any(each.is_missing for each in status.resources):
        return "not-ready"
    is_unanswered = any(each.code in NO_ANSWER for each in (*status.problems, *status.accepted_warnings))
    return "ready" if is_complete and not status.is_busy and not is_unanswered else "unknown"
