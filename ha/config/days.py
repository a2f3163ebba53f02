# SPDX-License-Identifier: GPL-2.0-or-later
"""Days in the durations that people write, such as `resource-drill-interval: 1d`.

Neither Pacemaker nor a node of an earlier release can read that unit in the CIB, so such a value is stored in hours.
"""

from __future__ import annotations

from ha.cib.language.meta_attributes import RESOURCE_META
from ha.cib.language.options import BY_NAME, ClusterOptions
from ha.cib.language.values import exact_milliseconds

DURATION_OPTIONS = frozenset(name for name, option in BY_NAME.items() if option.kind.unit == "duration") | {
    *ClusterOptions.takeover_grace_ms.names
}
_DURATION_META = frozenset(name for name, row in RESOURCE_META.items() if row.type.name in ("duration", "timeout"))
_HOUR_MS = 3_600_000


def without_days(text: str) -> str:
    """Return a number of days in a unit that the CIB has, and any other text as it is."""
    value_ms = exact_milliseconds(text, allow_days=True)
    if value_ms is None or exact_milliseconds(text) is not None:
        return text
    return f"{value_ms // 1000}s" if value_ms % _HOUR_MS else f"{value_ms // _HOUR_MS}h"


def stored_option(name: str, value: str) -> str:
    """Return a cluster option's value as the CIB must have it."""
    return without_days(value) if name in DURATION_OPTIONS else value


def stored_meta(name: str, value: str) -> str:
    """Return the value of a resource's meta attribute as the CIB must have it."""
    return without_days(value) if name in _DURATION_META else value


def days_remedy(text: str) -> str:
    """Return the remedy for an invalid duration that is a number of days, or else ""."""
    return f"write {without_days(text)}" if without_days(text) != text else ""
