# SPDX-License-Identifier: GPL-2.0-or-later
"""The state of this node, and the status packets that announce it."""

from __future__ import annotations

from ha.heartbeat.core.context import Context
from ha.heartbeat.core.nodes import Node
from ha.heartbeat.core.notifier import Notifier
from ha.heartbeat.core.peers import Peers
from ha.heartbeat.core.probes import Probes
from ha.heartbeat.core.run_records import RunRecords
from ha.heartbeat.model.stream import PACKING_PROTOCOL
from ha.heartbeat.model.wire import Value
from ha.heartbeat.msg import (
    NodeState,
    NodeStatus,
)
from ha.lib.machine import Instant

PROTOCOL = f"{PACKING_PROTOCOL:x}"  # the association protocol's version, sent in the status field `ha`
CHANGE_TIMER = "status-change"
"""Timer: send a status for a change that came too soon after the previous status."""
CHANGE_STATUSES_PER_MS = 6
"""The most change-triggered statuses that a node should receive per millisecond, whatever the cluster's size.

When n nodes boot together, one status per discovery would make n³ packets and crowd out the keepalives.
"""
LEAVE_REPEATS = 3  # how often the leave message is sent


class OwnNode:
    def __init__(
        self, context: Context, peers: Peers, notifier: Notifier, probes: Probes, run_records: RunRecords
    ) -> None:
        self.context = context
        self.peers = peers
        self.notifier = notifier
        self.probes = probes
        self.run_records = run_records
        self.last_status_at: Instant = 0

    def announce_start(self) -> None:
        self._send_status()  # "init" comes first, as in Heartbeat 3.0.6
        self._become("up")

    def send_keepalive(self) -> None:
        self._send_status()
        self.peers.clear_changed()

    def leave(self, *, has_haresources: bool) -> None:
        """Send the leave message, and only then record the clean shutdown, so that a failed disk cannot delay it."""
        context = self.context
        context.state = "left"
        # Heartbeat 3.0.6 with haresources waits for `shutdone`. If it receives `dead` while it starts, it never takes
        # its resource groups.
        if not has_haresources or not self.peers.legacy_alive():
            context.broadcast([*self._status_items("dead"), ("leave", "1")], times=LEAVE_REPEATS)
        self.run_records.record_clean_shutdown()
        context.log("notice", f"node {context.node} is leaving the cluster")

    def announce_changes(self) -> None:
        """Send a status at once if any node's state has changed. In a large cluster, batch simultaneous changes."""
        self._consider_active()
        if not self.peers.changed:
            return
        next_at = self.last_status_at + len(self.peers.nodes) // CHANGE_STATUSES_PER_MS
        if self.context.now < next_at:
            self.context.wake_by(CHANGE_TIMER, next_at)
        else:
            self.peers.clear_changed()
            self._send_status()

    def _become(self, state: NodeState) -> None:
        context = self.context
        old, context.state = context.state, state
        assert (old, state) in (("init", "up"), ("up", "active"))
        context.log("notice", f"node {context.node} (this one): {old} => {state}")
        self.notifier.node_changed(self.status())
        self.peers.mark_changed()

    def status(self) -> NodeStatus:
        context = self.context
        return NodeStatus(
            node=context.node,
            state=context.state,
            generation=context.generation,
            boot_id=context.boot_id,
            evidence="this node",
            returned_in=self.run_records.returned_in,
            is_restart=self.run_records.has_restarted,
        )

    def _consider_active(self) -> None:
        """Become active once every other node has either proved to be alive or been declared dead."""
        if self.context.state == "up" and all(node.state != "init" for node in self.peers.nodes.values()):
            self._become("active")

    def _status_items(self, state: str) -> list[tuple[str, Value]]:
        context = self.context
        items: list[tuple[str, Value]] = [
            ("t", "status"),
            ("st", state),
            ("dt", f"{context.times.deadtime_ms:x}"),
            ("protocol", "1"),
            ("ha", PROTOCOL),
            ("bootid", context.boot_id),
        ]
        if missed := [node for node in self.peers.nodes.values() if node.state == "dead" or node.is_in_doubt]:
            items += _complaints(missed)
        if context.transmitter.hears_everywhere(self.peers.nodes.values()):
            items.append(("allup", "1"))
        if context.detects_power_off:
            items.append(("power", "1"))
        return items

    def _send_status(self) -> None:
        self.last_status_at = self.context.now
        self.context.transmitter.confirm(self.peers.nodes.values())
        self.probes.on_status_sent(self.context.broadcast(self._status_items(self.context.state), compact=True))


def _complaints(missed: list[Node]) -> list[tuple[str, Value]]:
    """Return the status fields that name the dead, the suspected and the never heard among `missed`."""
    dead = [node for node in missed if node.state == "dead"]
    lists = {
        "lost": [f"{node.name}:{node.association.session:x}" for node in dead if node.ours],
        "suspects": [node.name for node in missed if node.is_in_doubt],
        "unheard": [node.name for node in dead if not node.generation],
    }
    return [(name, " ".join(entries)) for name, entries in lists.items() if entries]
