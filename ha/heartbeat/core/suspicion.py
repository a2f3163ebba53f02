# SPDX-License-Identifier: GPL-2.0-or-later
"""The detector's adaptive mode: a node may be given up before deadtime, where all that is seen speaks for it.

    suspected   silent on each of its links for longer than the packets there let expect (`arrivals`), at least for
                the least deadtime, and for as much longer as our own loop was late. The others are told at once.
                Where its machine says that its port is closed no packet is to be expected: the least deadtime is enough
    dead        two other observers do not hear it either (one, if there is no second; none, if nobody else is left, or
                if its machine says that its port is closed); or deadtime is over, whatever others say

So one observer with a bad link, or one that is busy itself, cuts nobody out before deadtime, and never is anybody given
less than the least deadtime, in which a heartbeat worker that died or hung is heard again
(docs/internals/timing.md). That holds
for a closed port too: a worker that is being replaced has one, and anybody can forge the ICMP that tells of it.

Prior art: suspicion before death, and fewer confirmations for a longer wait, as in SWIM (Das et al. 2002) and
Lifeguard (Dadgar et al. 2018).
"""

from __future__ import annotations

from collections.abc import Mapping

from ha.heartbeat.core.context import Context
from ha.heartbeat.core.detector import Punctuality
from ha.heartbeat.core.nodes import Node
from ha.machine import Instant

CONFIRMERS = 2


class Suspicion:
    def __init__(self, context: Context, punctuality: Punctuality, nodes: Mapping[str, Node]) -> None:
        self.context = context
        self.punctuality = punctuality
        self.nodes = nodes

    def look_at(self, node: Node) -> Instant:
        """When the node has to be looked at again if nothing more is heard of it."""
        if not node.alive:
            return node.silence.deadline
        return min(node.silence.last_heard + self.context.times.shortest_ms, node.silence.deadline)

    def suspect_at(self, node: Node) -> Instant:
        """When the silence becomes suspicious. Every link that worked has to be silent for too long."""
        times, is_refused = self.context.times, self.context.transmitter.is_refused(node)
        limits = [
            link.last_heard + (times.shortest_ms if is_refused else link.arrivals.limit_ms(times))
            for link in node.links.values()
            if link.up
        ]
        if not times.least_deadtime_ms or not limits:
            return node.silence.deadline
        return min(max(limits) + self.punctuality.worst_ms(self.context.now), node.silence.deadline)

    def suspect(self, node: Node) -> None:
        assert node.alive
        node.suspected = True
        silent_ms = self.context.now - node.silence.last_heard
        why = "and its port is closed" if self.context.transmitter.is_refused(node) else "longer than usual"
        self.context.log("info", f"node {node.name} is suspected: silent for {silent_ms} ms, {why}")

    def confirmed(self, node: Node) -> str:
        """Who bears out our suspicion, in words; "" while it takes more than that."""
        observers = [
            other for other in self.nodes.values()
            if other is not node and other.alive and other.ours and not other.suspected
        ]  # fmt: skip
        agreeing = [other.name for other in observers if node.name in other.misses]
        if len(agreeing) >= min(CONFIRMERS, len(observers)):
            return f"confirmed by {', '.join(agreeing)}" if agreeing else "no other node can confirm it"
        return "confirmed by its closed port" if self.context.transmitter.is_refused(node) else ""
