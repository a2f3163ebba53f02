# SPDX-License-Identifier: GPL-2.0-or-later
"""The record of which node declared which other node dead, and on what evidence, kept to explain failures later."""

from __future__ import annotations

from collections import deque

from msgspec import Struct

from ha.heartbeat.core.nodes import Link, Node
from ha.heartbeat.msg import AccusationLine
from ha.lib.machine import Instant

MAX_REPORTS = 200


class FailureReport(Struct, frozen=True):
    at: Instant
    accuser: str
    node: str
    evidence: str
    links: tuple[str, ...]
    late_ms: int


def _describe_intervals(link: Link) -> str:
    return f", recent intervals {', '.join(map(str, link.arrivals.last))} ms" if link.arrivals.last else ""


class FailureReports:
    def __init__(self) -> None:
        self.kept: deque[FailureReport] = deque(maxlen=MAX_REPORTS)
        self.standing: dict[str, frozenset[str]] = {}
        """By reporting node, the nodes that it currently reports as dead. Each is recorded once, not per packet."""

    def record_own(self, own: str, node: Node, evidence: str, late_ms: int, now: Instant) -> None:
        """Record that this node declares `node` dead. `late_ms` is our own loop's worst delay within deadtime."""
        links = tuple(
            f"{link.name}: {'up' if link.up else 'dead'}, last status packet {link.last_seq} received "
            f"{now - link.last_heard} ms ago{_describe_intervals(link)}"
            for link in node.links.values()
        )
        self.kept.append(FailureReport(now, own, node.name, evidence, links, late_ms))

    def record_peer(self, accuser: str, named: list[str], now: Instant) -> None:
        """Record the nodes that a peer's status newly reports as dead. `named` lists all that it has lost."""
        reported = frozenset(named)
        for node in sorted(reported.difference(self.standing.get(accuser, ()))):
            self.kept.append(FailureReport(now, accuser, node, "reported in its status packet", (), 0))
        self.standing[accuser] = reported

    def about(self, node: str, wall_offset_ms: int) -> list[AccusationLine]:
        """Return the reports about `node`, or about all nodes for "", oldest first and with Unix times."""
        return [
            AccusationLine(
                at_ms=report.at + wall_offset_ms,
                accuser=report.accuser,
                node=report.node,
                evidence=report.evidence,
                links=list(report.links),
                late_ms=report.late_ms,
            )
            for report in self.kept
            if node in ("", report.node)
        ]
