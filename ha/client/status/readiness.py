# SPDX-License-Identifier: GPL-2.0-or-later
"""The condition `readiness`: every service would survive the loss of any one node. Pure functions.

Its problems are warnings, because the services still run. So `ha status --check` and /health do not depend on it.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from ha.client.status.model import Finding, Readiness, Status
from ha.client.status.observations import Observations
from ha.pe.model.cluster import Cluster


def readiness_findings(cluster: Cluster, observed: Observations) -> Iterator[Finding]:
    """Yield a warning for each threat to the next failover, and a sentence for each part that was not checked."""
    yield from observed.readiness


def readiness_of(status: Status, findings: Iterable[Finding]) -> Readiness:
    """Return the readiness of a concluded status, which has these findings about it."""
    if any(each.check in ("readiness", "fencing") for each in status.problems):
        return "not-ready"
    return "ready" if status.passes_check and not any(isinstance(each, str) for each in findings) else "unknown"
