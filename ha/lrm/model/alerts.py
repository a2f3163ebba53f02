# SPDX-License-Identifier: GPL-2.0-or-later
"""The shipped alert agents `mail` and `webhook`, which are called to review the cluster and not for each event."""

from __future__ import annotations

from collections.abc import Mapping

SHIPPED_PATHS: Mapping[str, str] = {
    name: f"/usr/lib/ha/share/heartbeat/resource.d/alerts/{name}" for name in ("mail", "webhook")
}
"""Their paths in the CIB, which are those of the package. A node that is installed elsewhere runs its own copy."""
SHIPPED_NAMES: Mapping[str, str] = {path: name for name, path in SHIPPED_PATHS.items()}
NO_EVENTS = "no-single-events"
"""Such an alert selects only this attribute, which no node has.

Releases up to 0.2.0 would otherwise call the missing agent for each event, and log a webhook's address with the error.
"""
