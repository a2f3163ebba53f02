# SPDX-License-Identifier: GPL-2.0-or-later
"""The `remedy` of an error in JSON. Like the error's text, it is for people; programs decide by the code."""

from __future__ import annotations

import re

from ha.client.exit_codes import Exit

_ADVICE = re.compile(
    r"(?:[;.:] |\n *)((?:(?:to|for|when|afterwards) [^;.\n]*?)?\b(?:did you mean|see|run|add|use|name|give|make a|try"
    r"|first run|write|leave out|copy|choose|install|remove|set)\b[ :].*)",
    re.IGNORECASE,
)
"""Matches the clause with which a message ends if it knows a remedy, such as `To end that, run: ha node online n1`."""

_BY_CODE = {
    Exit.NOT_CONNECTED: "if this node is stopped, start it: ha cluster start",
    Exit.NO_PRIVILEGE: "run the command as root, or as a user who may do this",
    Exit.NO_PERMISSION: "run the command as root, or as a user who may do this",
    Exit.QUORUM: "start the missing nodes; see ha status",
    Exit.TIMEOUT: "see ha status",
    Exit.TRY_AGAIN: "try again later",
}


def remedy_for(text: str, code: int, command: str) -> str:
    """Return the advice in an error's text, else the usual one for its exit code, else where to find help."""
    return "\n".join(dict.fromkeys(_ADVICE.findall(text))) or _BY_CODE.get(code, f"see {command} --help")
