# SPDX-License-Identifier: GPL-2.0-or-later
"""The format of stop bans, which keep a resource off the node that its failed stop has got fenced.

They are words in the node_state attribute FIRST_STARTS, which outlasts the node's history and its reboots:

    clear_shutdown="vip=5d41402a !shop=9e107d9d !mail=7d793037!final"

A ban has a primitive's id and a digest that identifies the failed stop. `ha.crm.core.dc.failed_stops` writes it, and
`ha.pe.core.placement.stop_bans` applies it.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import NamedTuple

PREFIX = "!"
"""No resource's id begins with it."""
_FINAL = "!final"


class StopBan(NamedTuple):
    failed_stop: str
    is_final: bool = False
    """The last try has got the node fenced too, because of on-fail=fence or a ticket. No further try follows."""


def read_stop_bans(text: str | None) -> dict[str, StopBan]:
    """Return the bans in the attribute's value, by primitive id."""
    if not text or PREFIX not in text:
        return {}
    words = (word.removeprefix(PREFIX).partition("=") for word in text.split() if word.startswith(PREFIX))
    return {name: StopBan(value.removesuffix(_FINAL), value.endswith(_FINAL)) for name, _, value in words if value}


def with_stop_bans(text: str, bans: Mapping[str, StopBan]) -> str:
    """Return the attribute's value with these bans instead of those that it has."""
    others = (word for word in text.split() if not word.startswith(PREFIX))
    words = (f"{PREFIX}{name}={ban.failed_stop}{_FINAL if ban.is_final else ''}" for name, ban in bans.items())
    return " ".join((*others, *words))
