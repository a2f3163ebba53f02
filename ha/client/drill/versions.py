# SPDX-License-Identifier: GPL-2.0-or-later
"""The order of packages' versions. Source: deb-version(7). rpm orders ordinary versions in the same way."""

from __future__ import annotations

import re
from itertools import zip_longest

_Piece = tuple[tuple[int, ...], int]
_END: _Piece = ((0,), 0)


def is_older(one: str, other: str) -> bool:
    """Return True if the first version, such as 1:2.0~rc1-3, comes before the second."""
    for left, right in zip(_parts(one), _parts(other), strict=True):
        for first, second in zip_longest(_pieces(left), _pieces(right), fillvalue=_END):
            if first != second:
                return first < second
    return False


def _parts(version: str) -> tuple[str, str, str]:
    """Return the epoch, the upstream version and the revision."""
    epoch, rest = version.split(":", 1) if ":" in version else ("0", version)
    upstream, revision = rest.rsplit("-", 1) if "-" in rest else (rest, "")
    return epoch, upstream, revision


def _pieces(part: str) -> list[_Piece]:
    """Return each run of other characters than digits, as ranks, with the number that follows it."""
    runs = re.findall(r"([^0-9]*)([0-9]*)", part)
    return [((*map(_rank, text), 0), int(digits or 0)) for text, digits in runs]


def _rank(character: str) -> int:
    """A tilde comes before the end, which has the rank 0, and letters come before all other characters."""
    return -1 if character == "~" else ord(character) + (0 if character.isalpha() else 0x110000)
