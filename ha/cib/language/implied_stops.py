# SPDX-License-Identifier: GPL-2.0-or-later
"""The mark on a fenced node that lists its clone instances, until the other instances are notified of their end.

It is an attribute of the node_state, such as `shutdown="db=promoted lock"`. The DC writes and clears it
(`ha.crm.core.dc.implied_stops`), and the scheduler creates the notifications (`ha.pe.core.instances.notifications`).
"""

from __future__ import annotations

from collections.abc import Mapping

ATTRIBUTE = "shutdown"
"""Every release accepts this attribute of Heartbeat 2. Its value there is a number, which is no resource's id."""
_PROMOTED = "=promoted"


def parse_implied_stops(text: str | None) -> dict[str, bool]:
    """Return the history name of each instance, with True if it was promoted."""
    return {word.removesuffix(_PROMOTED): word.endswith(_PROMOTED) for word in (text or "").split()}


def implied_stops_text(instances: Mapping[str, bool]) -> str:
    return " ".join(name + _PROMOTED if was_promoted else name for name, was_promoted in sorted(instances.items()))
