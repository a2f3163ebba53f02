# SPDX-License-Identifier: GPL-2.0-or-later
"""The roles of a resource instance, and their names in the CIB."""

from __future__ import annotations

from enum import IntEnum


class Role(IntEnum):
    """The role of an instance. Roles are ordered: STOPPED is below STARTED, and PROMOTED is highest."""

    UNKNOWN = 0
    STOPPED = 1
    STARTED = 2
    UNPROMOTED = 3
    PROMOTED = 4

    @property
    def text(self) -> str:
        return _TEXT[self]


_TEXT = {
    Role.UNKNOWN: "Unknown",
    Role.STOPPED: "Stopped",
    Role.STARTED: "Started",
    Role.UNPROMOTED: "Unpromoted",
    Role.PROMOTED: "Promoted",
}
_PARSE = {text.lower(): role for role, text in _TEXT.items()} | {"slave": Role.UNPROMOTED, "master": Role.PROMOTED}


def parse_role(text: str | None) -> Role:
    """Return the role that `text` names, ignoring case, or UNKNOWN. The older names Master and Slave are accepted."""
    if text is None:
        return Role.UNKNOWN
    return _PARSE.get(text.lower(), Role.UNKNOWN)
