# SPDX-License-Identifier: GPL-2.0-or-later
"""The error for a name that the configuration does not have."""

from __future__ import annotations

from collections.abc import Iterable

from ha.client.errors import ClientError
from ha.client.exit_codes import Exit

MAX_LISTED = 10


def unknown_name(kind: str, name: str, known: Iterable[str]) -> ClientError:
    """Return an error (105) that offers the nearest known name, or lists the names if there are few."""
    from difflib import get_close_matches

    names = list(dict.fromkeys(known))
    by_lower_case = {each.lower(): each for each in names}
    text = f"{kind} {name!r} is not configured"
    if like := get_close_matches(name.lower(), by_lower_case, n=1):
        text += f"; did you mean {by_lower_case[like[0]]!r}?"
    elif 0 < len(names) <= MAX_LISTED:
        text += f"; the {kind}s are: {', '.join(names)}"
    return ClientError(Exit.NO_SUCH_OBJECT, text)
