# SPDX-License-Identifier: GPL-2.0-or-later
"""heartbeat's part of power-off detection: it reports silent nodes to stonithd, and judges the fence device's answer.

Problem. A long deadtime tolerates a paused machine, but also waits for one that is off. The fence device can tell the
two apart. Its answer may be wrong, or arrive when the node is back.

Rule.

* An overdue node gets one probe, so that a lost packet costs no question. Without a response it is reported as silent.
* The answer "off" names the node's last status packet. Any later packet from the node voids it.
* This node then lists the node as suspected in its own status. The node is dead when all other live nodes do so too,
  which shows that none of them has received a packet either.
* Nothing is reported unless all live nodes announce that they take part. An earlier release would count its wait for
  a watchdog from the early declaration.

`ha.stonith.core.power_questions` is stonithd's part.
"""

from __future__ import annotations

from msgspec import Struct

from ha.heartbeat.core.context import Context
from ha.heartbeat.core.liveness import Liveness
from ha.heartbeat.core.modules import STONITHD
from ha.heartbeat.core.nodes import Node
from ha.heartbeat.core.peers import Peers
from ha.heartbeat.core.probes import probe_fields
from ha.heartbeat.model.power_off import deadtime_obstacle, overdue_ms
from ha.heartbeat.msg import PowerIsOff, SilentNode, SilentNodes
from ha.lib.machine import Instant, Local

TIMER = "power-off"
PROBE_WAIT_MS = 200


class Overdue(Struct):
    """A live node whose status is overdue."""

    silence: SilentNode
    last_packet: Instant
    report_at: Instant
    """The end of the wait for its response to the probe."""
    answer: PowerIsOff | None = None


class PowerOffDetection:
    def __init__(self, context: Context, peers: Peers, liveness: Liveness) -> None:
        self.context = context
        self.peers = peers
        self.liveness = liveness
        self.overdue: dict[str, Overdue] = {}
        self._obstacle = ""
        self._reported: SilentNodes | None = None

    def set_enabled(self, is_enabled: bool) -> None:
        """Begin or end the detection at stonithd's request. A stonithd that has just connected gets a full report."""
        if is_enabled != self.context.detects_power_off:
            self.context.detects_power_off = is_enabled
            self.peers.mark_changed()
        self._reported = None
        for name in [] if is_enabled else list(self.overdue):
            self._forget(name)
        self.watch()

    def on_timer(self) -> None:
        self.context.fired(TIMER)
        self.watch()

    def watch(self) -> None:
        """Probe the nodes that have become overdue, and arm the timer for the next. This runs with every keepalive."""
        context = self.context
        if not context.detects_power_off:
            return
        alive = self.peers.alive()
        self._obstacle = deadtime_obstacle(context.times) or _release_obstacle(alive)
        for node in [] if self._obstacle else alive:
            due_at = node.silence.last_heard + overdue_ms(context.times)
            if context.now < due_at:
                if due_at < context.now + context.times.keepalive_ms:
                    context.wake_by(TIMER, due_at)
            elif node.name not in self.overdue and node.silence.last_packet < due_at:
                self._probe(node)
        self.review()

    def _probe(self, node: Node) -> None:
        context = self.context
        silence = SilentNode(node.name, (node.generation, node.silence.last_status), node.silence.deadline)
        self.overdue[node.name] = Overdue(silence, node.silence.last_packet, context.now + PROBE_WAIT_MS)
        context.transmitter.to_node(probe_fields([node.name]), node)

    def on_power_is_off(self, answer: PowerIsOff) -> None:
        """Suspect the node, unless it has sent a packet since the silence that the answer refers to."""
        self.watch()
        overdue = self.overdue.get(answer.node)
        if overdue is None or overdue.silence.last_status > answer.last_status:
            self.context.log("info", f"ignoring the answer that node {answer.node} is off: it is not silent any more")
            return
        overdue.answer = answer
        self.peers.nodes[answer.node].is_reported_off = True
        self.peers.mark_changed()

    def review(self) -> None:
        """End the silences that are over, declare nodes dead, and report changes to stonithd.

        While any node is overdue, this runs after every event.
        """
        context = self.context
        for name, overdue in list(self.overdue.items()):
            node = self.peers.nodes.get(name)
            if self._obstacle or node is None or not node.alive or node.silence.last_packet != overdue.last_packet:
                self._forget(name)
            elif context.now < overdue.report_at:
                context.wake_by(TIMER, overdue.report_at)
        for name, overdue in list(self.overdue.items()):
            if overdue.answer is not None and self._is_missed_by_all(name):
                self._forget(name)
                self.liveness.declare_powered_off(self.peers.nodes[name], overdue.answer.devices)
        silent = tuple(each.silence for each in self.overdue.values() if context.now >= each.report_at)
        remaining_ms = context.times.deadtime_ms - overdue_ms(context.times) - PROBE_WAIT_MS
        report = SilentNodes(nodes=silent, obstacle=self._obstacle, remaining_ms=remaining_ms)
        if report != self._reported and STONITHD in context.modules.up:
            self._reported = report
            context.send(Local(STONITHD), report)

    def _is_missed_by_all(self, name: str) -> bool:
        return all(name in other.misses or other.is_reported_off for other in self.peers.alive())

    def _forget(self, name: str) -> None:
        del self.overdue[name]
        node = self.peers.nodes.get(name)
        if node is not None and node.is_reported_off:
            node.is_reported_off = False
            self.peers.mark_changed()


def _release_obstacle(alive: list[Node]) -> str:
    name = next((node.name for node in alive if not node.detects_power_off), "")
    return f"{name} has an earlier release, or has not read the setting yet" if name else ""
