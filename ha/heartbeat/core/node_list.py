# SPDX-License-Identifier: GPL-2.0-or-later
"""Changes of the node list at run time: ccm decides them, and heartbeat applies them and saves them in hostcache."""

from __future__ import annotations

from collections.abc import Iterable

from ha.heartbeat.core.context import Context
from ha.heartbeat.core.liveness import Liveness
from ha.heartbeat.core.modules import CCM
from ha.heartbeat.core.nodes import Node
from ha.heartbeat.core.notifier import Notifier
from ha.heartbeat.core.peers import Peers
from ha.heartbeat.model.hostcache import DELHOSTCACHE, HOSTCACHE
from ha.heartbeat.model.hostcache import decode as decode_hostcache
from ha.heartbeat.model.hostcache import encode as encode_hostcache
from ha.heartbeat.model.wire import Value
from ha.heartbeat.msg import (
    Deliver,
    SetNodes,
)
from ha.lib.machine import Instant, Keep, Started

DELETION_NOTICE = "NS_deleted"  # unnumbered, because the recipient has no association with us
DELETION_NOTICE_INTERVAL_MS = 1_000


class NodeList:
    def __init__(self, context: Context, peers: Peers, liveness: Liveness, notifier: Notifier) -> None:
        self.context = context
        self.peers = peers
        self.liveness = liveness
        self.notifier = notifier
        self.agreed: frozenset[str] = frozenset()
        """The nodes that the cluster agreed on at run time. Empty while the nodes of ha.cf apply."""
        self._notice = b""
        """The message that is sent to the ccm of a deleted node that still sends packets."""
        self._next_notice_at: dict[str, Instant] = {}
        """By deleted node, the earliest time at which that message is sent again."""

    def load(self, started: Started, init_deadline: Instant) -> None:
        """Register the nodes of ha.cf and of the saved node list, which must respond by `init_deadline`."""
        self.agreed = frozenset(self._read_saved_names(started, HOSTCACHE))
        self.peers.begin(init_deadline, sorted(self.agreed), self._read_saved_names(started, DELHOSTCACHE))

    def _read_saved_names(self, started: Started, name: str) -> list[str]:
        try:
            return decode_hostcache(started.persisted.get(name, b""))
        except ValueError as error:  # ccm has the list too, and will send it again
            self.context.log("error", f"cannot read {name}: {error}")
            return []

    def on_set_nodes(self, message: SetNodes) -> None:
        """Apply the node list from ccm, and save it if it has changed. ccm sends it at each of its starts.

        The files are written in the background, so a slow disk delays no keepalive.
        """
        self._notice = message.farewell
        self.peers.set_votes(message.nodes)
        names = frozenset(message.nodes)
        if (names, frozenset(message.deleted)) == (self.agreed, self.peers.deleted):
            return
        self.agreed = names
        self._apply(message.nodes, message.deleted)
        uuids = {node.name: node.uuid for node in self.peers.nodes.values()}
        uuids[self.context.node] = self.context.transmitter.uuid
        self.context.emit(Keep(HOSTCACHE, encode_hostcache(message.nodes, uuids)))
        deleted = dict.fromkeys(message.deleted, 0)
        self.context.emit(Keep(DELHOSTCACHE, encode_hostcache(deleted, uuids)))

    def revert_to_ha_cf(self) -> None:
        """Discard the node list that was agreed at run time. With haresources, ha.cf alone names the nodes."""
        if not self.agreed and not self.peers.deleted:
            return
        listed = self.context.ha_cf.nodes
        self.agreed = frozenset()
        self._apply(listed, tuple(self.peers.nodes.keys() - set(listed)))
        self.peers.set_deleted(())
        for name in (HOSTCACHE, DELHOSTCACHE):
            self.context.emit(Keep(name, b""))

    def _apply(self, nodes: Iterable[str], deleted: Iterable[str]) -> None:
        """Add the nodes that are new in the list, and remove the deleted ones."""
        self.peers.set_deleted(deleted)
        for name in sorted(self.peers.nodes.keys() & self.peers.deleted):
            self._forget(self.peers.nodes[name])
        for name in nodes:
            if name != self.context.node:
                node = self.peers.nodes.get(name) or self.peers.add(
                    name, self.context.now + self.context.times.initdead_ms
                )
                self.notifier.node_changed(node.status("it was added to the cluster"))

    def _forget(self, node: Node) -> None:
        if node.alive:
            self.liveness.mark_gone(node, "dead", "it was deleted from the cluster")
        self.peers.remove(node)
        self.context.transmitter.forget(node.name)
        for timer in ("dead", "association"):
            self.context.wake_at(f"{timer}:{node.name}", None)
        self.context.log("notice", f"node {node.name} was deleted from the cluster; ignoring its packets")

    def send_deletion_notice(self, name: str) -> None:
        """Notify a deleted node that still sends packets of its deletion, at a limited rate."""
        context = self.context
        if name not in self.peers.deleted or not self._notice:
            return
        if context.now >= self._next_notice_at.get(name, context.now):
            self._next_notice_at[name] = context.now + DELETION_NOTICE_INTERVAL_MS
            items: list[tuple[str, Value]] = [("t", DELETION_NOTICE), ("dest", name), ("body", self._notice)]
            context.transmitter.to_all(items)

    def on_deletion_notice(self, node: str, body: bytes) -> None:
        """Pass another node's notice that this node is deleted to ccm, which checks the version of its list."""
        message = Deliver(from_node=node, from_module=CCM, body=body)
        self.context.modules.deliver(CCM, message)
