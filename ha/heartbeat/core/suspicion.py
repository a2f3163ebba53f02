# SPDX-License-Identifier: GPL-2.0-or-later
"""The adaptive failure detector, which may declare a node dead before deadtime if all evidence agrees.

* A node is *suspected* when each of its links has been silent for longer than that link's history predicts
  (`arrivals`), at least for the least deadtime, plus any delay of our own loop. If its port is reported closed, the
  least deadtime is enough. The suspicion is broadcast at once.
* It is *dead* when two other nodes miss it too, or all others if there are fewer, or when its port is reported closed.
  After deadtime it is dead in any case.

So one observer with a bad link or a busy host cannot exclude a node early. Every node gets at least the least deadtime,
within which a dead or hung heartbeat worker is replaced (docs/internals/timing.md). That also holds for a closed port,
which occurs during such a replacement and whose ICMP message can be forged.

Prior art: suspicion before death, and fewer confirmations for a longer wait, as in SWIM (Das et al. 2002) and Lifeguard
(Dadgar et al. 2018).
"""

from __future__ import annotations

from collections.abc import Mapping

from ha.heartbeat.core.context import Context
from ha.heartbeat.core.detector import Punctuality
from ha.heartbeat.core.nodes import Node
from ha.lib.machine import Instant

CONFIRMERS = 2


class Suspicion:
    def __init__(self, context: Context, punctuality: Punctuality, nodes: Mapping[str, Node]) -> None:
        self.context = context
        self.punctuality = punctuality
        self.nodes = nodes

    def earliest_deadline(self, node: Node) -> Instant:
        """Return the earliest time at which the node could be suspected or declared dead if it stays silent."""
        if not node.alive:
            return node.silence.deadline
        return min(node.silence.last_heard + self.context.times.shortest_ms, node.silence.deadline)

    def suspect_at(self, node: Node) -> Instant:
        """Return when the node becomes suspected: once every working link has been silent for longer than its limit."""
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
        """Return a text on what confirms the suspicion of this node, or "" if it is not confirmed yet."""
        observers = [
            other for other in self.nodes.values()
            if other is not node and other.alive and other.ours and not other.suspected
        ]  # fmt: skip
        agreeing = [other.name for other in observers if node.name in other.misses]
        if len(agreeing) >= min(CONFIRMERS, len(observers)):
            return f"confirmed by {', '.join(agreeing)}" if agreeing else "no other node can confirm it"
        return "confirmed by its closed port" if self.context.transmitter.is_refused(node) else ""
