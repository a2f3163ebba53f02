# SPDX-License-Identifier: GPL-2.0-or-later
"""The agents that do not work in a clone without notify=true.

The metadata cannot show that: Stateful, sg_persist, kamailio and others declare the action notify, and work without it.

Source: the code and the descriptions of resource-agents 4.12, drbd-utils 9.22 and PAF.
"""

from __future__ import annotations

from collections.abc import Mapping

from ha.cib.language import databases
from ha.cib.language.values import is_true

_NO_PRIMARY = "its replicas do not learn which instance is promoted, and copy no data from it"
_REFUSES = "its agent refuses to start"
_PGSQL = ("pgsql", "ocf", "heartbeat")
_DRBD = ("drbd", "ocf", "linbit")
_IF_PROMOTABLE: dict[tuple[str | None, ...], str] = {
    ("redis", "ocf", "heartbeat"): _NO_PRIMARY,
    ("mysql", "ocf", "heartbeat"): _NO_PRIMARY,
    ("mariadb", "ocf", "heartbeat"): _NO_PRIMARY,
    ("rabbitmq-server-ha", "ocf", "heartbeat"): "its instances do not join the promoted one",
    ("db2", "ocf", "heartbeat"): "its agent cannot tell whether a former primary is outdated",
    ("pgsqlms", "ocf", "heartbeat"): _REFUSES,
    _PGSQL: "its agent cannot keep an outdated replica from being promoted",
    _DRBD: _REFUSES,
}
AGENTS = frozenset({databases.POSTGRESQL, *_IF_PROMOTABLE})
"""The agents that may need notifications, each as its type, class and provider."""


def without_notify(
    clone: str, agent: tuple[str | None, ...], parameters: Mapping[str, str], *, is_promotable: bool
) -> tuple[str, str] | None:
    """Return the text and the remedy of the warning for a clone without notify=true, or None if it needs none."""
    if agent == _PGSQL and parameters.get("rep_mode") not in ("sync", "async"):
        return None
    if agent == _DRBD and is_true(parameters.get("ignore_missing_notifications")):
        return None
    if agent == databases.POSTGRESQL:
        harm = "commits wait after a failover or a replica's stop"
    elif is_promotable and agent in _IF_PROMOTABLE:
        harm = _IF_PROMOTABLE[agent]
    else:
        return None
    remedy = f"add notify: true to the clone, or run: ha resource set {clone} --meta notify=true"
    if harm == _NO_PRIMARY:  # a replica that runs already would wait for the next promotion
        remedy = f"{remedy}; then: ha resource restart {clone}"
    return f"clone {clone} lacks notify=true, so {harm}", remedy
