# SPDX-License-Identifier: GPL-2.0-or-later
"""Score arithmetic.

INFINITY is 1,000,000. Adding a finite score to an infinite one leaves it infinite, and -INFINITY wins over INFINITY.
Colocation factors are single-precision floats, so that rounding is the same as in Pacemaker. Source: Pacemaker
Explained, "Scores", and observed behaviour.
"""

from __future__ import annotations

import struct
from collections.abc import Mapping
from functools import lru_cache

from ha.cib.language.digits import number
from ha.cib.language.values import INTEGER, MEMO_SIZE, is_integer

INFINITY = 1_000_000
MINUS_INFINITY = -INFINITY

UNUSABLE = -100 * INFINITY
"""A temporary score that marks a node as unusable within one colocation computation. It never appears in results."""

_SINGLE = struct.Struct("f")
_COLOURS = ("red", "yellow", "green")


def add(one: int, other: int) -> int:
    """Return the sum of two scores, clamped to the infinities. An infinite score stays so, and -INFINITY wins over
    INFINITY.
    """
    if one <= MINUS_INFINITY or other <= MINUS_INFINITY:
        return MINUS_INFINITY
    if one >= INFINITY or other >= INFINITY:
        return INFINITY
    total = one + other
    if total >= INFINITY:
        return INFINITY
    return max(total, MINUS_INFINITY)


def readable(score: int) -> str:
    """Format a score as operators write it: INFINITY, -INFINITY or the number."""
    if score >= INFINITY:
        return "INFINITY"
    if score <= MINUS_INFINITY:
        return "-INFINITY"
    return str(score)


def parse(text: str | None, default: int = 0, colours: Mapping[str, int] | None = None) -> int | None:
    """Parse a score, clamped to the infinities. Return `default` if `text` is None, and None if it is not a score.

    `colours` gives the scores of the node health words red, yellow and green. Without it they are 0.
    """
    if text is None:
        return default
    if text == "-INFINITY":
        return MINUS_INFINITY
    if text in ("INFINITY", "+INFINITY"):
        return INFINITY
    word = text.lower()
    if word in _COLOURS:
        return 0 if colours is None else colours[word]
    match = INTEGER.match(text)
    if match is None:
        return None
    return max(MINUS_INFINITY, min(INFINITY, number(match.group(1))))


def parse_or(text: str | None, default: int = 0) -> int:
    """Parse a score, and return `default` if the text is absent or invalid."""
    score = parse(text, default)
    return default if score is None else score


def is_score(text: str) -> bool:
    """Return True if the whole text is a score. `parse` also reads "1,000", as 1."""
    return text in ("INFINITY", "+INFINITY", "-INFINITY") or is_colour(text) or is_integer(text)


def is_colour(text: str) -> bool:
    """Return True for the node health words red, yellow and green."""
    return text.lower() in _COLOURS


def single(value: float) -> float:
    """Return `value` rounded to a single-precision float."""
    result: float = _SINGLE.unpack(_SINGLE.pack(value))[0]
    return result


def factor_of(score: int) -> float:
    """Return a colocation score as a fraction of INFINITY, in single precision."""
    return single(score / INFINITY)


def scaled_factor(factor: float, score: int) -> float:
    """Return a colocation factor multiplied by the weight of a further colocation in the chain, `score` / INFINITY."""
    return single(single(factor * score) / INFINITY)


@lru_cache(maxsize=MEMO_SIZE)
def scaled(factor: float, score: int) -> int:
    """Return `score` times a colocation factor, rounded half away from zero. A non-zero product never rounds to 0."""
    product = single(factor * score)
    delta = int(product - 0.5) if product < 0 else int(product + 0.5)
    if delta == 0 and score != 0:
        if factor > 0:
            return 1
        if factor < 0:
            return -1
    return delta
