# SPDX-License-Identifier: GPL-2.0-or-later
"""Probes: a late node is repeatedly asked for its status before it is declared dead.

Problem. Keepalives give a node four chances per deadtime. With 20% packet loss, some link among five nodes misses them
all every few seconds.

Rule. From warntime on, or as soon as its port is reported closed, a node gets PROBES more chances. No deadline moves,
and an idle cluster sends no probes.

One packet names all late nodes, so a failed switch causes no storm. The answer is the latest status again, with its
original number. It is new only to nodes that missed it, so replaying a probe or an answer achieves nothing.

Prior art: the probes of SWIM (Das et al. 2002), and of TCP's keepalive (RFC 1122, 4.2.3.6).
"""

from __future__ import annotations

from collections.abc import Mapping

from ha.heartbeat.core.context import Context
from ha.heartbeat.core.nodes import Node
from ha.heartbeat.model.wire import Value
from ha.lib.machine import Instant

PROBE = "NS_ha_probe"
TIMER = "probe"
PROBES = 10
"""How many probes are sent before the earliest time at which a late node may be declared dead."""
MIN_INTERVAL_MS = 10


def probe_fields(late: list[str]) -> list[tuple[str, Value]]:
    """Return the fields of a probe that asks these nodes for their status."""
    return [("t", PROBE), ("late", " ".join(late))]


class Probes:
    def __init__(self, context: Context, nodes: Mapping[str, Node]) -> None:
        self.context = context
        self.nodes = nodes
        self.status: list[tuple[str, Value]] = []
        """The fields of this node's latest status packet, which answer a probe."""
        self.next_at: Instant = 0
        """No probe is sent before then."""

    def on_status_sent(self, status: list[tuple[str, Value]]) -> None:
        self.status = status

    def watch(self) -> None:
        """Arm the probe timer if some node will be late before the next keepalive."""
        context = self.context
        if TIMER in context.armed:
            return
        late_ms = self._late_ms()
        heard_by = context.now + context.times.keepalive_ms - late_ms
        for node in self.nodes.values():
            if node.silence.last_heard < heard_by and node.alive and node.ours:
                context.wake_by(TIMER, node.silence.last_heard + late_ms)

    def hurry(self) -> None:
        """Probe as soon as the probe interval allows, because a node's port was reported closed."""
        self.context.wake_by(TIMER, self.next_at)

    def on_timer(self) -> None:
        """Send one probe that names all late nodes, and schedule the next."""
        context, late_ms = self.context, self._late_ms()
        context.fired(TIMER)
        late = [
            node.name
            for node in self._answering()
            if context.now >= node.silence.last_heard + late_ms or context.transmitter.is_refused(node)
        ]
        if not late:
            self.watch()
            return
        context.transmitter.to_all(probe_fields(late), compact=True)
        self.next_at = context.now + max((context.times.shortest_ms - late_ms) // PROBES, MIN_INTERVAL_MS)
        context.wake_by(TIMER, self.next_at)

    def on_probe(self, asker: Node, late: str) -> None:
        """Answer a probe that names this node. Copies of it, from other media or from a replay, are rate-limited."""
        context = self.context
        if context.now >= asker.answer_from and f" {context.node} " in f" {late} ":
            asker.answer_from = context.now + MIN_INTERVAL_MS // 2
            context.transmitter.to_node(self.status, asker)

    def _answering(self) -> list[Node]:
        return [node for node in self.nodes.values() if node.alive and node.ours]

    def _late_ms(self) -> int:
        """Return the silence after which a node is probed: warntime, less in adaptive mode, but at least 1.5
        keepalives.
        """
        times = self.context.times
        late_ms = min(times.warntime_ms, times.least_deadtime_ms // 2 or times.warntime_ms)
        return max(late_ms, times.keepalive_ms * 3 // 2)
