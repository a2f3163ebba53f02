# SPDX-License-Identifier: GPL-2.0-or-later
"""Decides which warnings the operator's acceptances cover. Pure functions."""

from __future__ import annotations

import hashlib
import re
from collections.abc import Iterable, Sequence

from ha.cib.language.acceptances import Acceptance, quoted
from ha.client.problems import Problem
from ha.client.status.model import Accepted


def causes_of(problem: Problem) -> list[str]:
    """Return a digest of each part of an agent's warning, because one id stands for all that the agent reports.

    A figure that changes is no new cause. Other warnings have an id for each cause, and need no digest.
    """
    if problem.code != "resource-degraded":
        return []
    parts = re.sub(r"\d+", "", problem.text.partition(": ")[2]).split("; ")
    return [hashlib.sha256(part.encode(errors="replace")).hexdigest()[:8] for part in parts]


def covers(acceptance: Acceptance, problem: Problem) -> bool:
    """Return True if the problem is the accepted warning, and is no error, has no new cause, and has not spread."""
    if problem.id != acceptance.id or problem.severity != "warning":
        return False
    if acceptance.causes and not set(causes_of(problem)) <= set(acceptance.causes):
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
