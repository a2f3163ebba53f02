# SPDX-License-Identifier: GPL-2.0-or-later
"""Whether a server may be promoted, and which promotion score a replica deserves, as pure functions."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Set
from enum import IntEnum
from typing import NamedTuple

from ha.lib.errors import Error
from ha.postgresql.positions import Position, most_advanced

CAUGHT_UP_BYTES = 16 * 1024 * 1024


class Score(IntEnum):
    """The agent's permission for a promotion, and its order of preference."""

    PRIMARY = 1000
    CAUGHT_UP = 100
    MOST_ADVANCED = 10
    """There is no primary, and no server that answers has more."""
    BEHIND = 5
    NO_FAILOVER = -1
    """The replica could not replace a lost primary. A constraint can still choose it for a switchover."""
    NEVER = -1_000_000
    """-INFINITY. Without any score, Pacemaker would let a constraint demote the primary in favour of this server."""


class Rating(NamedTuple):
    score: Score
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


class Candidate(NamedTuple):
    """What only the local agent knows of its server."""

    node: str
    wrong_setting: Error | None
    has_streamed: bool
    """False for a copy that has received no WAL."""
    system: str
    """The identifier of the database that the server is meant to have."""
    peer_rank: tuple[int, int] | None
    """In a pair, where the other server's WAL ended at its first answer after this one's start. None before that."""
    marking_command: str


def source_for_promotion(
    candidate: Candidate,
    answers: Mapping[str, Position],
    nodes: Set[str],
    sole_copies: Set[str],
    why_not_fetch: Callable[[str, int], str],
) -> str:
    """Return the node with every acknowledged write, which may be the candidate's. Raise Error to refuse it.

    `why_not_fetch` returns why the candidate cannot stream from a node's server, beginning at an LSN, or "".
    """
    node, own = candidate.node, answers[candidate.node]
    if candidate.wrong_setting:
        raise candidate.wrong_setting
    if own.system != candidate.system:
        raise Error(
            "the data's folder has another database than before, which may be empty, so the server is not promoted",
            "if that is intended, delete heartbeat.system in conf.d/zz-heartbeat-role.conf",
        )
    best = most_advanced(node, answers, nodes, sole_copies)
    if node not in sole_copies:
        _check_is_current(candidate, answers)
    if best == node:
        return node
    end = answers[best].end_of(own)
    if end is None or own.replayed_lsn > end:
        raise Error(f"the server has diverged from the one on {best}, which has later writes")
    if cause := _missing_slot(node, own, answers[best]) or why_not_fetch(best, min(own.lsn, end)):
        raise Error(f"the server cannot fetch the last writes from {best}: {cause}")
    return best


def _check_is_current(candidate: Candidate, answers: Mapping[str, Position]) -> None:
    if not candidate.has_streamed:
        raise Error(
            "the server has never streamed since its data was copied, so it is not promoted",
            f"start the source of the copy, or if that is lost, run: {candidate.marking_command}",
        )
    if not is_alone(candidate.node, answers):
        return
    # A node that was away may have an old CIB, without its peer's mark.
    if candidate.peer_rank is None:
        raise Error("the other server has not answered since this one has started, and may have later writes")
    if answers[candidate.node].rank < candidate.peer_rank:
        raise Error("the server has not caught up with the other one since its start")


def is_alone(node: str, answers: Mapping[str, Position]) -> bool:
    """Return True if no other server with this node's database has answered."""
    return all(name == node or each.system != answers[node].system for name, each in answers.items())


def rate_follower(
    candidate: Candidate, source: str, survey: Survey, nodes: Set[str], sole_copies: Set[str], unreceived_bytes: int
) -> Rating:
    """Rate a replica that receives WAL from the primary on `source`, by whether it could replace it now."""
    remaining = {name: each for name, each in survey.answers.items() if name != source}
    if obstacle := _obstacle_to_failover(candidate, source, remaining, survey.errors, nodes, sole_copies):
        return Rating(Score.NO_FAILOVER, f"the replica could not replace a lost primary: {obstacle}")
    score = Score.CAUGHT_UP if unreceived_bytes < CAUGHT_UP_BYTES else Score.BEHIND
    if source in survey.errors:
        return Rating(score, f"the replica could not connect to the primary again: {survey.errors[source]}")
    return Rating(score)


def _obstacle_to_failover(
    candidate: Candidate,
    source: str,
    remaining: Mapping[str, Position],
    errors: Mapping[str, str],
    nodes: Set[str],
    sole_copies: Set[str],
) -> str:
    node = candidate.node
    if source in sole_copies:
        return f"{source} commits alone until a replica has caught up"
    if silent := sorted(errors.keys() - {source}):
        return f"a promotion needs the server on {silent[0]}: {errors[silent[0]]}"
    try:  # The other replica has just admitted this one, and both get the same WAL.
        source_for_promotion(candidate, remaining, nodes, sole_copies, lambda _node, _lsn: "")
    except Error as error:
        return error.text
    # A new primary commits only once one of the others follows it.
    causes = [_why_not_follow(name, each, node, remaining[node]) for name, each in remaining.items() if name != node]
    return causes[0] if causes and all(causes) else ""


def _why_not_follow(name: str, follower: Position, node: str, successor: Position) -> str:
    if node in follower.unreached:
        return f"{name} cannot log in to it"
    return _missing_slot(name, follower, successor)


def _missing_slot(name: str, follower: Position, source: Position) -> str:
    if follower.needed_slot and follower.needed_slot not in source.slots:
        return f"it lacks the slot {follower.needed_slot}, which is the primary_slot_name of {name}"
    return ""


def can_elect_without(node: str, answers: Mapping[str, Position], nodes: Set[str], sole_copies: Set[str]) -> bool:
    """Return True if the other replicas that have answered suffice for a promotion."""
    return bool(answers) and node not in sole_copies and nodes - answers.keys() == {node}
