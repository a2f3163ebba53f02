# SPDX-License-Identifier: GPL-2.0-or-later
"""Which promotion score a replica deserves, as pure functions. They apply the rules that a promotion applies."""

from __future__ import annotations

from collections.abc import Mapping, Set
from enum import IntEnum
from typing import NamedTuple

from ha.lib.errors import Error
from ha.postgresql.positions import Position, most_advanced

CAUGHT_UP_BYTES = 16 * 1024 * 1024


class Score(IntEnum):
    """Scores only choose whom the cluster tries first. The promotion itself checks whether it is safe."""

    PRIMARY = 1000
    CAUGHT_UP = 100
    MOST_ADVANCED = 10
    """There is no primary, and no server that answers has more."""
    BEHIND = 5
    NO_FAILOVER = -1
    """The replica could not replace a lost primary. A constraint can still choose it for a switchover."""
    NEVER = -1_000_000
    """-INFINITY. Without any score, a constraint could still have the primary demoted in favour of this server."""


class Rating(NamedTuple):
    score: Score | None
    reason: str = ""
    """What the operator should know. Empty for a healthy replica."""
    lacks_primary: bool = False
    """No primary answers, as is normal during a failover."""


class Survey(NamedTuple):
    answers: dict[str, Position]
    """The positions of the servers that count."""
    errors: dict[str, str]
    """Why each other server does not count."""
    strays: set[str]


def rate_follower(
    node: str, source: str, survey: Survey, nodes: Set[str], sole_copies: Set[str], unreceived_bytes: int
) -> Rating:
    """Rate a replica that receives WAL from the primary on `source`, by whether it could replace it now."""
    remaining = {name: each for name, each in survey.answers.items() if name != source}
    if obstacle := _obstacle_to_failover(node, source, remaining, survey.errors, nodes, sole_copies):
        return Rating(Score.NO_FAILOVER, f"the replica could not replace a lost primary: {obstacle}")
    score = Score.CAUGHT_UP if unreceived_bytes < CAUGHT_UP_BYTES else Score.BEHIND
    if source in survey.errors:
        return Rating(score, f"the replica could not connect to the primary again: {survey.errors[source]}")
    return Rating(score)


def score_without_stream(source: str, sole_copies: Set[str]) -> Score:
    """Return the score of a replica that once received WAL, but cannot follow the primary on `source` now."""
    return Score.NO_FAILOVER if source in sole_copies else Score.BEHIND


def _obstacle_to_failover(
    node: str,
    source: str,
    remaining: Mapping[str, Position],
    errors: Mapping[str, str],
    nodes: Set[str],
    sole_copies: Set[str],
) -> str:
    if source in sole_copies:
        return f"{source} commits alone until a replica has caught up"
    if silent := sorted(errors.keys() - {source}):
        return f"a promotion needs the server on {silent[0]}: {errors[silent[0]]}"
    try:
        most_advanced(node, remaining, nodes, sole_copies)
    except Error as error:
        return error.text
    # A new primary commits only once one of the others follows it.
    causes = [_why_not_follow(name, each, node, remaining[node]) for name, each in remaining.items() if name != node]
    return causes[0] if causes and all(causes) else ""


def _why_not_follow(name: str, follower: Position, node: str, successor: Position) -> str:
    if node in follower.unreached:
        return f"{name} cannot log in to it"
    if follower.needed_slot and follower.needed_slot not in successor.slots:
        return f"it lacks the slot {follower.needed_slot}, which is the primary_slot_name of {name}"
    return ""


def score_as_candidate(
    node: str, answers: Mapping[str, Position], nodes: Set[str], sole_copies: Set[str], *, has_source: bool
) -> Score | None:
    """Return the score while there is no primary, or None for a diverged server. Raise Error if a promotion would."""
    best = most_advanced(node, answers, nodes, sole_copies)
    # A node that has started alone may have an old CIB, without its peer's mark.
    if not (len(answers) > 1 or node in sole_copies or has_source):
        raise Error("the other server has not answered since this one has started, and may have later writes")
    if best == node:
        return Score.MOST_ADVANCED
    return Score.BEHIND if answers[best].contains(answers[node].as_replayed()) else None


def can_elect_without(node: str, answers: Mapping[str, Position], nodes: Set[str], sole_copies: Set[str]) -> bool:
    """Return True if the other replicas that have answered suffice for a promotion."""
    return bool(answers) and node not in sole_copies and nodes - answers.keys() == {node}
