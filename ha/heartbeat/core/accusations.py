# SPDX-License-Identifier: GPL-2.0-or-later
"""Who was said to be dead, by whom, and on what evidence: kept so that it can be asked for afterwards."""

from __future__ import annotations

from collections import deque

from msgspec import Struct

from ha.heartbeat.core.nodes import Link, Node
from ha.heartbeat.msg import AccusationLine
from ha.machine import Instant

MAX_ACCUSATIONS = 200


class Accusation(Struct, frozen=True):
    at: Instant
    accuser: str
    node: str
    evidence: str
    links: tuple[str, ...]
    late_ms: int


def _rhythm(link: Link) -> str:
    return f", recent intervals {', '.join(map(str, link.arrivals.last))} ms" if link.arrivals.last else ""


class FailureReports:
    def __init__(self) -> None:
        self.kept: deque[Accusation] = deque(maxlen=MAX_ACCUSATIONS)
        self.standing: dict[str, frozenset[str]] = {}
        """By accuser, what other nodes say at present: it is kept once, not with each of their packets."""

    def ours(self, own: str, node: Node, evidence: str, late_ms: int, now: Instant) -> None:
        """This node calls `node` dead. `late_ms`: how late our own loop was at worst within deadtime."""
        links = tuple(
            f"{link.name}: {'up' if link.up else 'dead'}, last status packet {link.last_seq} received "
            f"{now - link.last_heard} ms ago{_rhythm(link)}"
            for link in node.links.values()
        )
        self.kept.append(Accusation(now, own, node.name, evidence, links, late_ms))

    def others(self, accuser: str, named: list[str], now: Instant) -> None:
        """A status of `accuser` names all nodes that it has lost."""
        said = frozenset(named)
        for node in sorted(said.difference(self.standing.get(accuser, ()))):
            self.kept.append(Accusation(now, accuser, node, "reported in its status packet", (), 0))
        self.standing[accuser] = said

    def about(self, node: str, wall_offset_ms: int) -> list[AccusationLine]:
        return [
            AccusationLine(
                at_ms=accusation.at + wall_offset_ms,
                accuser=accusation.accuser,
                node=accusation.node,
                evidence=accusation.evidence,
                links=list(accusation.links),
                late_ms=accusation.late_ms,
            )
            for accusation in self.kept
            if node in ("", accusation.node)
        ]
