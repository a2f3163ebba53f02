# SPDX-License-Identifier: GPL-2.0-or-later
"""Days in the durations that people write, such as `resource-drill-interval: 1d`.

Neither Pacemaker nor a node of an earlier release can read that unit in the CIB, so such a value is stored in hours.
"""

from __future__ import annotations

import re

from ha.cib.language.meta_attributes import RESOURCE_META
from ha.cib.language.options import BY_NAME, ClusterOptions
from ha.cib.language.values import exact_milliseconds

DURATION_OPTIONS = frozenset(name for name, option in BY_NAME.items() if option.kind.unit == "duration") | {
    *ClusterOptions.takeover_grace_ms.names
}
_DURATION_META = frozenset(name for name, row in RESOURCE_META.items() if row.type.name in ("duration", "timeout"))
_HOUR_MS = 3_600_000
_PART = re.compile(r"([0-9]{1,9}(?:\.[0-9]{1,9})?) ?([a-z]+) ?")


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


def duration_remedy(text: str) -> str:
    """Return the remedy for an invalid duration that has days, weeks or several units, as `1h30m` does, or else ""."""
    if without_days(text) != text:
        return f"write {without_days(text)}"
    parts = [_part_ms(amount, unit) for amount, unit in _PART.findall(text)]
    total_ms = sum(filter(None, parts))
    if _PART.sub("", text) or None in parts or not total_ms:
        return ""
    units = {"h": _HOUR_MS, "min": 60_000, "s": 1000, "ms": 1}
    return next(f"write {total_ms // size}{unit}" for unit, size in units.items() if total_ms % size == 0)


def _part_ms(amount: str, unit: str) -> int | None:
    if unit in ("w", "week", "weeks"):
        return 7 * (_part_ms(amount, "d") or 0)
    return exact_milliseconds(amount + unit, allow_days=True)
