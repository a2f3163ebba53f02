# SPDX-License-Identifier: GPL-2.0-or-later
"""The error for a request to the CIB that is refused, and the exit codes that the tools share."""

from __future__ import annotations

from enum import IntEnum

from ha.lib.errors import with_remedy


class Rc(IntEnum):
    """Exit codes of the command-line tools that the CIB uses. Source: Pacemaker 2.1's `crm_error -X -l`."""

    OK = 0
    ERROR = 1
    PRIVILEGE = 4
    USAGE = 64
    DATA = 65
    NO_INPUT = 66
    CANNOT_CREATE = 73
    IO = 74
    TRY_AGAIN = 75
    PROTOCOL = 76
    CONFIG = 78
    NOT_CONNECTED = 102
    OLD = 103
    DIGEST = 104
    NO_SUCH = 105
    QUORUM = 106
    UNSAFE = 107
    EXISTS = 108
    TIMEOUT = 124


class Refusal(Exception):
    """A refused request, with its exit code, the rule that it violates, and the offending element and line.

    `line` counts from 1 in the caller's text, and is 0 if the error has no particular line.
    """

    def __init__(self, rc: Rc, text: str, element: str = "", line: int = 0, remedy: str = "") -> None:
        super().__init__(rc, text, element, line, remedy)
        self.rc = rc
        self.text, self.remedy = text, remedy
        self.rule = with_remedy(text, remedy)
        self.element = element
        self.line = line

    def __str__(self) -> str:
        place = ", ".join(part for part in (f"line {self.line}" if self.line else "", self.element) if part)
        return f"{place}: {self.rule}" if place else self.rule
