# SPDX-License-Identifier: GPL-2.0-or-later
"""The shipped alert agents `mail` and `webhook`, which are called to review the cluster and not for each event."""

from __future__ import annotations

import hashlib
from collections.abc import Mapping

from ha.lib.masking import RECIPIENT, STORED, mask_value
from ha.lrm.msg import RunAlert

SHIPPED_PATHS: Mapping[str, str] = {
    name: f"/usr/lib/ha/share/heartbeat/resource.d/alerts/{name}" for name in ("mail", "webhook")
}
"""Their paths in the CIB, which are those of the package. A node that is installed elsewhere runs its own copy."""
SHIPPED_NAMES: Mapping[str, str] = {path: name for name, path in SHIPPED_PATHS.items()}
NO_EVENTS = "no-single-events"
"""Such an alert selects only this attribute, which no node has.

Releases up to 0.2.0 would otherwise call the missing agent for each event, and log a webhook's address with the error.
"""
STORED_WEBHOOK = "webhook"
"""The name of an alert's stored secret that stands for the webhook whose address is `lrm://`."""
REVIEW_FAILED = 75
"""The exit code of a shipped agent that could not finish. It has recorded a failed delivery itself."""


def stored_secrets(path: str, environment: Mapping[str, str]) -> dict[str, str]:
    """Return the names of an alert's stored secrets, by the variables of its agent that they fill."""
    names = {name: name for name, value in environment.items() if value == STORED and not name.startswith("CRM_alert_")}
    if SHIPPED_NAMES.get(path) == "webhook" and environment.get("CRM_alert_recipient") == STORED:
        names["CRM_alert_recipient"] = STORED_WEBHOOK
    return names


def settings_of(call: RunAlert) -> str:
    """Return a word that identifies a recipient of an alert, and changes with any setting that applies to it.

    Every user of the cluster can read it, so only a few of its digits depend on secrets.
    """
    recipient, receiver = (call.environment.get(f"CRM_alert_{name}", "") for name in ("recipient", "receiver"))
    parameters = sorted(each for each in call.environment.items() if not each[0].startswith("CRM_alert_"))
    public = call.alert, call.path, call.timeout_ms, receiver, mask_value(RECIPIENT, recipient)
    return _digest(public)[:12] + _digest((recipient, parameters))[:4]


def _digest(values: object) -> str:
    return hashlib.sha256(repr(values).encode()).hexdigest()
