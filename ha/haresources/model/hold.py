# SPDX-License-Identifier: GPL-2.0-or-later
"""The sets of groups that a node can hold. Local groups prefer that node, and foreign groups prefer the other."""

from __future__ import annotations

from typing import Literal, TypeAlias

Kind: TypeAlias = Literal["local", "foreign"]
Hold: TypeAlias = frozenset[Kind]

NOTHING: Hold = frozenset()
LOCAL: Hold = frozenset({"local"})
FOREIGN: Hold = frozenset({"foreign"})
ALL: Hold = LOCAL | FOREIGN
WORDS: dict[str, Hold] = {"none": NOTHING, "local": LOCAL, "foreign": FOREIGN, "all": ALL}
_NAMES = {hold: word for word, hold in WORDS.items()}


def word_of(hold: Hold) -> str:
    """Return Heartbeat's name for the set: none, local, foreign or all."""
    return _NAMES[hold]


def seen_from_peer(hold: Hold) -> Hold:
    """Return the same groups as the other node names them, with local and foreign swapped."""
    other: dict[Kind, Kind] = {"local": "foreign", "foreign": "local"}
    return frozenset(other[kind] for kind in hold)
