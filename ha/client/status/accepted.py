# SPDX-License-Identifier: GPL-2.0-or-later
"""Decides which warnings the operator's acceptances cover. Pure functions."""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from ha.cib.language.acceptances import Acceptance, quoted
from ha.client.problems import Problem
from ha.client.status.model import Accepted


def covers(acceptance: Acceptance, problem: Problem) -> bool:
    """Return True if the problem is the accepted warning, and has neither become an error nor spread to more nodes."""
    if problem.id != acceptance.id or problem.severity != "warning":
        return False
    return set(map(quoted, problem.subjects)) <= set(map(quoted, acceptance.subjects))


def set_aside(problems: Sequence[Problem], acceptances: Iterable[Acceptance]) -> tuple[list[Problem], list[Accepted]]:
    """Return the problems that still count, and each acceptance with the warning that it covers."""
    counted = {each.id: each for each in problems}
    accepted = []
    for each in sorted({each.id: each for each in acceptances}.values(), key=lambda each: each.id):
        problem = counted.pop(each.id) if each.id in counted and covers(each, counted[each.id]) else None
        accepted.append(Accepted(each.id, each.user, each.accepted_at_s, each.expires_at_s, problem))
    return list(counted.values()), accepted
