# SPDX-License-Identifier: GPL-2.0-or-later
"""Where a server's write-ahead log (WAL) ends, and which server a new primary must catch up with."""

from __future__ import annotations

from collections.abc import Mapping, Set
from typing import NamedTuple

from ha.lib.errors import Error

SIGNATURE = "# promotion "
"""Begins the comment of each promotion by the agent."""


class Switch(NamedTuple):
    """A promotion, as a timeline's history file records it."""

    timeline: int
    """The timeline that it has ended."""
    lsn: int
    comment: str
    """Unique for each promotion. Two servers that are promoted in turn may choose the same timeline and LSN."""


class Position(NamedTuple):
    system: str
    """The identifier that all copies of one database share."""
    history: tuple[Switch, ...]
    timeline: int
    lsn: int
    """The end of the WAL on disk."""
    replayed_lsn: int
    is_primary: bool
    approved_timeline: str = ""
    """The name of the last unsigned timeline that this server's agent has made, or received from a primary."""
    has_replayed: bool = True
    """False while a started server replays its own WAL. Until then, `lsn` is too low."""
    unreached: frozenset[str] = frozenset()
    """The other replicas that this one's agent could not ask in its last attempt."""
    needed_slot: str = ""
    """The server's primary_slot_name."""
    slots: frozenset[str] = frozenset()

    @property
    def is_approved(self) -> bool:
        return is_approved(self.timeline, self.history, self.approved_timeline)

    @property
    def rank(self) -> tuple[int, int]:
        return self.timeline, self.lsn

    def end_of(self, other: Position) -> int | None:
        """Return the LSN up to which this server has the other's timeline, or None if that is not in its history."""
        depth = len(other.history)
        if self.system != other.system or self.history[:depth] != other.history:
            return None
        timeline, lsn = self.history[depth][:2] if len(self.history) > depth else self.rank
        return lsn if timeline == other.timeline else None

    def contains(self, other: Position) -> bool:
        """Return True if this server has all of the other's WAL, so that the other can follow it."""
        end = self.end_of(other)
        return end is not None and other.lsn <= end

    def as_replayed(self) -> Position:
        """Return the position without what has only been received, such as the first half of a record."""
        return self._replace(lsn=self.replayed_lsn)


def parse_lsn(text: str) -> int:
    high, low = text.split("/")
    return int(high, 16) << 32 | int(low, 16)


def parse_history(text: str) -> tuple[Switch, ...]:
    """Parse a history file. A comment belongs to the line that follows it."""
    switches, comment = [], ""
    for line in map(str.strip, text.splitlines()):
        if line.startswith("#"):
            comment = line
        elif line:
            timeline, lsn, *_ = line.split()
            switches.append(Switch(int(timeline), parse_lsn(lsn), comment))
            comment = ""
    return tuple(switches)


def timeline_name(timeline: int, history: tuple[Switch, ...]) -> str:
    """Return a name for a timeline after the first. Its number alone may be used twice."""
    return f"{timeline} from {history[-1].timeline} at {history[-1].lsn:X}"


def is_approved(timeline: int, history: tuple[Switch, ...], approved_timeline: str) -> bool:
    """Return True if a server's own records show that its timeline is the cluster's."""
    if not history or history[-1].comment.startswith(SIGNATURE):
        return True
    return approved_timeline == timeline_name(timeline, history)


def strays(answers: Mapping[str, Position], nodes: Set[str], sole_copies: Set[str]) -> set[str]:
    """Return the nodes whose server is on a timeline that the agent did not make, and that the others lack."""
    return {node for node, each in answers.items() if _is_stray(each, answers, nodes, sole_copies)}


def _is_stray(server: Position, answers: Mapping[str, Position], nodes: Set[str], sole_copies: Set[str]) -> bool:
    copies = {node for node, each in answers.items() if each.system == server.system}
    holders = {node for node in copies if answers[node].end_of(server) is not None}
    # The agent has made this timeline or built on it, or the operator has chosen it.
    if any(answers[node].is_approved or node in sole_copies for node in holders):
        return False
    # No answer speaks against it. That suffices for a replica, because its promotion still needs enough answers.
    if holders == copies and not server.is_primary:
        return False
    # A single server outside the timeline cannot have acknowledged a write, unless it is marked.
    is_shared = len(holders) > 1 and len(nodes - holders) <= 1
    return not is_shared or bool(sole_copies)


def possible_forks(primary: Position, checkpoint_timeline: int) -> list[Switch]:
    """Return the primary's promotions that a server with a checkpoint on this timeline may not have followed."""
    return [each for each in primary.history if each.timeline >= checkpoint_timeline]


def rank_text(rank: tuple[int, int]) -> str:
    return f"{rank[0]} {rank[1]}"


def parse_rank(text: str) -> tuple[int, int] | None:
    """Parse a `rank_text`. Return None for an empty or invalid one."""
    words = text.split()
    return (int(words[0]), int(words[1])) if len(words) == 2 and all(map(str.isdecimal, words)) else None


def copy_record(position: Position) -> str:
    """Return the text that records where the WAL of a new copy ends."""
    return f"{rank_text(position.rank)}\n"


def has_advanced(position: Position, record: str) -> bool:
    """Return True if the server has WAL beyond its `copy_record`, which is empty until its first start."""
    rank = parse_rank(record)
    return rank is not None and position.rank > rank


def primary_of(answers: Mapping[str, Position]) -> str | None:
    return next((node for node, each in answers.items() if each.is_primary), None)


def most_advanced(node: str, answers: Mapping[str, Position], nodes: Set[str], sole_copies: Set[str]) -> str:
    """Return the node that has every acknowledged write, preferring `node`. Raise Error if that may be none of them.

    `answers` has the positions of the servers that have answered, and `nodes` names all servers.
    """
    own = answers[node]
    voters = {name: each for name, each in answers.items() if each.system == own.system}
    if primary := primary_of(answers):
        raise Error(f"the server on {primary} is a primary already")
    if marked := sorted(sole_copies - voters.keys()):
        raise Error(f"{marked[0]} has committed without a replica, and its server does not answer")
    missing = sorted(nodes - voters.keys())
    if len(missing) > 1 and node not in sole_copies:
        raise Error(f"the last writes may be only on {' and '.join(missing)}, whose servers do not answer")
    if not missing and (outvoted := _on_abandoned_branch(voters, sole_copies)):
        if node == outvoted:
            raise Error("the server has a timeline that no other has followed")
        del voters[outvoted]
    best = max(voters, key=lambda name: (voters[name].rank, name == node))
    for name, each in voters.items():
        if voters[best].end_of(each) is None:
            raise Error(f"{best} and {name} have timelines from different promotions, and either may be the later one")
    return best


def _on_abandoned_branch(answers: Mapping[str, Position], sole_copies: Set[str]) -> str | None:
    """Return the node whose promotion no server has followed, if all the others have followed a different one.

    Its timeline is on one disk, so it has acknowledged no write there, unless it is marked. Of two servers, either
    could be that one, until the other is marked.
    """
    for node, branch in answers.items():
        others = [each for name, each in answers.items() if name != node]
        is_apart = all(each.end_of(branch) is None and branch.end_of(each) is None for each in others)
        if is_apart and node not in sole_copies and (len(others) > 1 or sole_copies):
            return node
    return None
