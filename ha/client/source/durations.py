# SPDX-License-Identifier: GPL-2.0-or-later
"""Durations in command-line arguments: every form that the CIB allows, and days (`2d`)."""

from __future__ import annotations

from ha.cib.language.values import exact_milliseconds

MAX_SECONDS = 10 * 366 * 86400


class DurationError(ValueError):
    """The argument is not a valid duration. The message says what is expected."""


def parse_duration(text: str) -> float:
    """Return the duration in seconds. Raises DurationError."""
    value_ms = exact_milliseconds(text, allow_days=True)
    if value_ms is None or value_ms < 0:
        raise DurationError("not a length of time such as 30s, 5min, 2h or PT5M")
    if value_ms > MAX_SECONDS * 1000:
        raise DurationError("longer than ten years")
    return value_ms / 1000 if value_ms % 1000 else value_ms // 1000
