# SPDX-License-Identifier: GPL-2.0-or-later
"""Parses and compares the scalar values of a CIB: booleans, integers, durations, ranges, names and versions."""

from __future__ import annotations

import re
from functools import lru_cache

from ha.cib.language.dates import duration_ms
from ha.cib.language.digits import number

_TRUE = frozenset(("true", "on", "yes", "y", "1"))
_FALSE = frozenset(("false", "off", "no", "n", "0"))
INTEGER = re.compile(r"\s*([+-]?\d+)")
_AMOUNT = re.compile(r"[+-]?(?:\d+(?:\.\d*)?|\.\d+)", re.ASCII)
_UNIT_US = {"us": 1, "ms": 1000, "s": 10**6, "m": 60 * 10**6, "h": 3600 * 10**6}
"""Microseconds per unit, by the unit's first letters. "ms" comes before "m"."""
_UNIT_NAME = re.compile(r"|[um]?s(?:ecs?|econds?)?|m(?:ins?|inutes?)?|h(?:rs?|ours?)?")

MEMO_SIZE = 8192
"""The size of the parsers' caches. A CIB repeats the same few values many times."""
UINT_MAX = 2**32 - 1
INT_MAX = 2**31 - 1


def boolean(text: str | None) -> bool | None:
    """Parse a CIB boolean such as "true", "on" or "0", ignoring case. Return None for any other text."""
    if text is None:
        return None
    word = text.lower()
    if word in _TRUE:
        return True
    if word in _FALSE:
        return False
    return None


def is_true(text: str | None) -> bool:
    return text is not None and text.lower() in _TRUE


@lru_cache(maxsize=MEMO_SIZE)
def integer(text: str | None) -> int | None:
    """Return the integer at the start of `text`, ignoring what follows it, or None if there is none."""
    if text is None:
        return None
    if text.isdecimal() and text.isascii():
        return number(text)
    match = INTEGER.match(text)
    return None if match is None else number(match.group(1))


def integer_at_least(text: str | None, minimum: int) -> int:
    """Parse an integer and clamp it between `minimum` and INT_MAX. Without one, return the minimum."""
    value = integer(text)
    if value is None:
        return minimum
    return min(max(value, minimum), INT_MAX)


def is_integer(text: str) -> bool:
    """Return True if the whole text is an integer, such as "1" or "1.0". `integer` also reads "1,000", as 1."""
    match = INTEGER.match(text)
    return match is not None and text[match.end() :].rstrip() in ("", ".0", ".00")


@lru_cache(maxsize=MEMO_SIZE)
def milliseconds(text: str | None) -> int | None:
    """Return a duration in ms, or None if the text is not one: "90" (seconds), "1.5min", "500ms" or "PT5M".

    The result may be negative. As in Pacemaker, the first letters decide the unit and the rest is ignored, so that
    "1month" is one minute. `exact_milliseconds` rejects such a text.
    """
    if text is None:
        return None
    text = text.strip()
    if text.startswith("P"):
        return duration_ms(text.split()[0].partition("/")[0])
    match = _AMOUNT.match(text)
    if match is None:
        return None
    rest = text[match.end() :].lstrip("0123456789.").lstrip().lower()
    unit = next((unit for unit in _UNIT_US if rest.startswith(unit)), None) if rest else "s"
    return None if unit is None else _scaled_ms(match.group(), _UNIT_US[unit])


def exact_milliseconds(text: str, *, allow_days: bool = False) -> int | None:
    """Like `milliseconds`, but return None unless the whole text is understood.

    `allow_days` adds the unit "d", which commands accept and the CIB does not.
    """
    text = text.strip()
    if text.startswith("P"):
        return duration_ms(text)
    match = _AMOUNT.match(text)
    if match is None:
        return None
    unit = text[match.end() :].lstrip().lower()
    if allow_days and unit in ("d", "day", "days"):
        return _scaled_ms(match.group(), 24 * _UNIT_US["h"])
    return milliseconds(text) if _UNIT_NAME.fullmatch(unit) else None


def _scaled_ms(amount: str, unit_us: int) -> int:
    """Return a decimal amount of a unit in whole ms, rounded toward zero."""
    whole, _, fraction = amount.lstrip("+-").partition(".")
    billionths = number(whole or "0") * 10**9 + int(fraction[:9].ljust(9, "0"))
    value = billionths * unit_us // 10**12
    return -value if amount.startswith("-") else value


def interval_ms(text: str | None) -> int:
    """Return a duration in ms within the range of an interval, or 0 if the text is absent or invalid."""
    return max(0, min(milliseconds(text) or 0, UINT_MAX))


def ms_to_s(value_ms: int) -> int:
    """Round milliseconds to the nearest second, but to at least 1 for any time above 0."""
    return max(1, (value_ms + 500) // 1000) if value_ms else 0


def integer_range(text: str) -> tuple[int | None, int | None] | None:
    """Return the bounds of a range such as 1-5, 3-, -4 or 7, with None for an open end. Return None if it is not a
    range.
    """
    match = re.match(r"([+-]?\d+)?(?:(-)(\d+)?)?$", text)
    if match is None or text in ("", "-"):
        return None
    low_text, dash, high_text = match.groups()
    if low_text is not None and low_text.startswith("-"):
        return None, number(low_text[1:])
    low = None if low_text is None else number(low_text)
    if dash is None:
        return low, low
    return low, None if high_text is None else number(high_text)


@lru_cache(maxsize=MEMO_SIZE)
def compare_names(one: str, other: str) -> int:
    """Compare two names in natural order, ignoring case, so that node2 precedes node10. Return -1, 0 or 1."""
    i = j = 0
    while i < len(one) and j < len(other):
        if one[i].isdecimal() and other[j].isdecimal():
            end_i, end_j = i, j
            while end_i < len(one) and one[end_i].isdecimal():
                end_i += 1
            while end_j < len(other) and other[end_j].isdecimal():
                end_j += 1
            key_i = (number(one[i:end_i]), end_i - i)
            key_j = (number(other[j:end_j]), end_j - j)
            if key_i != key_j:
                return -1 if key_i < key_j else 1
            i, j = end_i, end_j
        else:
            a, b = one[i].lower(), other[j].lower()
            if a != b:
                return -1 if a < b else 1
            i += 1
            j += 1
    if i >= len(one) and j < len(other):
        return -1
    return 1 if i < len(one) else 0


def _version(text: str) -> list[str]:
    match = re.match(r"\s*(\d+(?:\.\d+)*)", text)
    return [] if match is None else match.group(1).split(".")


def compare_versions(one: str, other: str) -> int:
    """Compare two dotted versions, and return -1, 0 or 1. Parts that are missing or not numbers count as 0."""
    left = [integer(part) or 0 for part in _version(one)]
    right = [integer(part) or 0 for part in _version(other)]
    size = max(len(left), len(right))
    left += [0] * (size - len(left))
    right += [0] * (size - len(right))
    return (left > right) - (left < right)
