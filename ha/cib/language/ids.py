# SPDX-License-Identifier: GPL-2.0-or-later
"""Element ids. The schema takes an XML name without a colon; attribute and resource names may hold more than that."""

from __future__ import annotations

import re

_INVALID = re.compile(r"[^A-Za-z0-9_.-]")


def derive_id(*parts: str) -> str:
    """Join names with hyphens into a valid id.

    Each character that an id cannot hold becomes a dot, as in Pacemaker: `nodes-1-.health-site`. An id that would
    begin with a digit, a hyphen or a dot gets a leading underscore.
    """
    text = _INVALID.sub(".", "-".join(parts))
    return text if text[:1].isalpha() or text[:1] == "_" else f"_{text}"
