# SPDX-License-Identifier: GPL-2.0-or-later
"""The error for a name that the configuration does not have."""

from __future__ import annotations

from collections.abc import Iterable

from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.config.spelling import did_you_mean, nearest

MAX_LISTED = 10


def unknown_name(kind: str, name: str, known: Iterable[str]) -> ClientError:
    """Return an error (105) that offers the nearest known name, or lists the names if there are few."""
    names = list(dict.fromkeys(known))
    text = f"{kind} {name!r} is not configured"
    if like := nearest(name, names):
        return ClientError(Exit.NO_SUCH_OBJECT, text, did_you_mean(like))
    if 0 < len(names) <= MAX_LISTED:
        text += f"; the {kind}s are: {', '.join(names)}"
    return ClientError(Exit.NO_SUCH_OBJECT, text)
