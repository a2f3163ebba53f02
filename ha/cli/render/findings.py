# SPDX-License-Identifier: GPL-2.0-or-later
"""How `ha status` ends, with a CRM and without one: what is wrong, and what to do about it."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from ha.escaping import printable


def told_findings(findings: Sequence[tuple[str, str]]) -> Iterator[str]:
    """Each finding is what is wrong and its remedy."""
    yield ""
    if not findings:
        yield "All is well."
        return
    yield "To look at:"
    for what, remedy in findings:
        yield f"  - {printable(what)}"
        yield f"      {printable(remedy)}"
