# SPDX-License-Identifier: GPL-2.0-or-later
"""Converts digit strings of any length to integers.

Python refuses more than 4,300 digits, but a CIB may contain them.
"""

from __future__ import annotations

MAX_DIGITS = 18
LARGEST = 10**MAX_DIGITS - 1
"""The magnitude to which longer numbers are clamped. It is far above every limit, so they need not be exact."""


def number(text: str) -> int:
    """Return the integer for decimal digits with an optional sign, clamped to plus or minus LARGEST."""
    if len(text) <= MAX_DIGITS:
        return int(text)
    digits = text.lstrip("+-").lstrip("0")
    value = int(digits or "0") if len(digits) <= MAX_DIGITS else LARGEST
    return -value if text.startswith("-") else value
