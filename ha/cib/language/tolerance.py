# SPDX-License-Identifier: GPL-2.0-or-later
"""`tolerate-timeouts`: how many timeouts in a row of a recurring monitor are warnings. The next one is a failure.

It is a meta attribute of the operation or of op_defaults. A monitor's op-digest covers it, so a changed value replaces
the monitor and leaves the resource running.
"""

from __future__ import annotations

import re

NAME = "tolerate-timeouts"
IN_OPERATION = NAME.replace("-", "_")
"""The name under which an operation carries it."""
EXPECTED = "a whole number from 0 to 999"


def is_valid(text: str) -> bool:
    return re.fullmatch(r"[0-9]{1,3}", text.strip()) is not None


def applies_to(operation: str, interval_ms: int) -> bool:
    return operation == "monitor" and interval_ms > 0


def tolerated_timeouts(operation: str, interval_ms: int, text: str | None) -> int:
    """Return the value that is in effect. It is 0 for an invalid one, and for anything but a recurring monitor."""
    return int(text) if applies_to(operation, interval_ms) and text and is_valid(text) else 0
