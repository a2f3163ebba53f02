# SPDX-License-Identifier: GPL-2.0-or-later
"""Lists of names in messages."""

from __future__ import annotations

from collections.abc import Iterable


def listed(names: Iterable[str], most: int = 8) -> str:
    """Return each name once for use in a sentence. Those beyond the first `most` are only counted."""
    unique = list(dict.fromkeys(names))
    more = f" and {len(unique) - most} more" if len(unique) > most else ""
    return ", ".join(unique[:most]) + more
