# SPDX-License-Identifier: GPL-2.0-or-later
"""Parsers for the durations, booleans and numbers in ha.cf."""

from __future__ import annotations

import re

from ha.lib.directives import FALSE_WORDS, TRUE_WORDS

MAX_TIME_MS = 7 * 24 * 3600 * 1000
_TIME = re.compile(r"(\d{1,12}(?:\.\d{0,9})?|\.\d{1,9})(?:(ms|us)(?:ec(?:ond)?s?)?)?", re.ASCII)
_NUMBER = re.compile(r"-?\d{1,10}", re.ASCII)


def parse_time_ms(word: str) -> int:
    """Return a duration in milliseconds, given in seconds or with ms, msec, us or usec. Raises ValueError.

    The result is rounded up, so that a positive time never becomes zero.
    """
    match = _TIME.fullmatch(word.lower())
    if match is None:
        raise ValueError(f"invalid time {word!r}: expected seconds, or a number with ms or us (2, 0.5, 500ms)")
    whole, _, fraction = match[1].partition(".")
    nanounits = int(whole or "0") * 10**9 + int(fraction.ljust(9, "0")[:9] or "0")
    per_ms = {None: 10**6, "ms": 10**9, "us": 10**12}[match[2]]
    milliseconds = -(-nanounits // per_ms)
    if milliseconds > MAX_TIME_MS:
        raise ValueError(f"{word!r} is longer than a week")
    return milliseconds


def parse_boolean(word: str) -> bool:
    lowered = word.lower()
    if lowered in TRUE_WORDS:
        return True
    if lowered in FALSE_WORDS:
        return False
    raise ValueError(f"{word!r} is neither yes nor no")


def parse_number(word: str, least: int, most: int) -> int:
    if not _NUMBER.fullmatch(word) or not least <= int(word) <= most:
        raise ValueError(f"invalid value {word!r}: expected a whole number from {least} to {most}")
    return int(word)
