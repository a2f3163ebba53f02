# SPDX-License-Identifier: GPL-2.0-or-later
"""A node that is late is asked for its status, again and again, before it is given up.

Keepalives alone give a node four chances in a deadtime: where a fifth of the packets is lost, one link of five nodes
misses them all every few seconds. From warntime on PROBES questions are as many more chances, and cost nothing at rest.
No deadline moves: who answers none is dead when it would have been. A node whose port is said to be closed is late from
that moment on.

One packet names all who are late, so a switch that fails causes no storm. The answer is the latest status once more,
with the number it had: it is news only to whom it did not reach, so neither question nor answer is worth replaying.

Prior art: the probes of SWIM (Das et al. 2002), and of TCP's keepalive (RFC 1122, 4.2.3.6).
"""

from __future__ import annotations

from collections.abc import Mapping

from ha.heartbeat.core.context import Context
from ha.heartbeat.core.nodes import Node
from ha.heartbeat.model.wire import Value
from ha.machine import Instant

PROBE = "NS_ha_probe"
TIMER = "probe"
PROBES = 10
"""Between the first one and the earliest moment at which the node may be given up."""
MIN_INTERVAL_MS = 10


class Probes:
    def __init__(self, context: Context, nodes: Mapping[str, Node]) -> None:
        self.context = context
        self.nodes = nodes
        self.status: list[tuple[str, Value]] = []
        """Our latest one, as it was sent."""
        self.next_at: Instant = 0
        """No probe is sent before then."""

    def on_status_sent(self, status: list[tuple[str, Value]]) -> None:
        self.status = status

    def watch(self) -> None:
        """With every keepalive: wake up for whoever will be late before the next one. At rest nobody will."""
        context = self.context
        heard_at = min((node.silence.last_heard for node in self._answering()), default=None)
        if heard_at is None or TIMER in context.armed:
            return
        late_at = heard_at + self._late_ms()
        if late_at < context.now + context.times.keepalive_ms:
            context.wake_by(TIMER, late_at)

    def hurry(self) -> None:
        """Somebody has become late before its time: ask now, or with the next probe where they have begun."""
        self.context.wake_by(TIMER, self.next_at)

    def fired(self) -> None:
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
        items: list[tuple[str, Value]] = [("t", PROBE), ("late", " ".join(late))]
        context.transmitter.to_all(items, compact=True)
        self.next_at = context.now + max((context.times.shortest_ms - late_ms) // PROBES, MIN_INTERVAL_MS)
        context.wake_by(TIMER, self.next_at)

    def asked(self, asker: Node, late: str) -> None:
        """A probe has come. Its copies, by other media or from somebody who recorded it, are not answered."""
        context = self.context
        if context.now >= asker.answer_from and f" {context.node} " in f" {late} ":
            asker.answer_from = context.now + MIN_INTERVAL_MS // 2
            context.transmitter.to_node(self.status, asker)

    def _answering(self) -> list[Node]:
        return [node for node in self.nodes.values() if node.alive and node.ours]

    def _late_ms(self) -> int:
        """Warntime; sooner where an adaptive detector may be done by then. Never before a keepalive is overdue."""
        times = self.context.times
        late_ms = min(times.warntime_ms, times.least_deadtime_ms // 2 or times.warntime_ms)
        return max(late_ms, times.keepalive_ms * 3 // 2)
