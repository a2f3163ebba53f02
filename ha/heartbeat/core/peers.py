# SPDX-License-Identifier: GPL-2.0-or-later
"""The table of the other nodes."""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from ha.heartbeat.core.association import Association
from ha.heartbeat.core.context import Context
from ha.heartbeat.core.detector import Silence
from ha.heartbeat.core.nodes import Node
from ha.heartbeat.core.sequence import ACK_EVERY, PeerSequence
from ha.heartbeat.core.transmitter import fragment_bytes, retry_factor
from ha.heartbeat.model.ha_cf import MAX_NODES
from ha.lib.machine import Instant

SESSIONS_PER_GENERATION_BITS = 24


class Peers:
    """The other nodes that heartbeat knows, by name."""

    def __init__(self, context: Context) -> None:
        self.context = context
        self.nodes: dict[str, Node] = {}
        self.fragment_bytes = fragment_bytes(context.ha_cf)
        self.deleted: frozenset[str] = frozenset()
        """Nodes whose packets are ignored until they are added again, regardless of ha.cf and autojoin."""
        self.votes: Mapping[str, int] = context.ha_cf.weights
        """The votes of each node. A node that is not listed has one."""
        self.forgotten_session = 0
        """The highest session number used with a deleted node. New sessions start above it, so old packets match none.
        """
        self.changed = False
        """A node's state or generation has changed, so a status packet should be sent without waiting for the
        keepalive.
        """

    def begin(self, init_deadline: Instant, agreed: Iterable[str], deleted: Iterable[str]) -> None:
        """Add the nodes of ha.cf and the `agreed` ones, except the `deleted`. Each must respond by `init_deadline`."""
        self.deleted = frozenset(deleted)
        for name in dict.fromkeys((*self.context.ha_cf.nodes, *agreed)):
            if name != self.context.node and name not in self.deleted:
                self.add(name, init_deadline)

    def add(self, name: str, init_deadline: Instant) -> Node:
        context = self.context
        assert name != context.node
        assert context.generation > 0
        node = Node(
            name,
            Silence(context.now, init_deadline),
            PeerSequence(context.random.randrange(ACK_EVERY)),
            Association(
                max(context.generation << SESSIONS_PER_GENERATION_BITS, self.forgotten_session) + 1,
                self.fragment_bytes,
                context.ha_cf.max_rexmit_delay_ms,
                retry_factor(context.ha_cf),
            ),
        )
        self.nodes[name] = node
        for other in self.nodes.values():
            other.complaints = None  # parse their next status again: entries about this node were skipped
        context.wake_by(f"dead:{name}", init_deadline)
        return node

    def remove(self, node: Node) -> None:
        del self.nodes[node.name]
        self.forgotten_session = max(self.forgotten_session, node.association.session)

    def set_deleted(self, names: Iterable[str]) -> None:
        self.deleted = frozenset(names)

    def set_votes(self, votes: Mapping[str, int]) -> None:
        self.votes = votes

    def mark_changed(self) -> None:
        self.changed = True

    def clear_changed(self) -> None:
        self.changed = False

    def known(self, name: str) -> Node | None:
        """Return the named node, adding it first if autojoin allows that.

        Return None if its packets must be ignored.
        """
        node = self.nodes.get(name)
        if node is not None or self.context.ha_cf.autojoin == "none" or len(self.nodes) >= MAX_NODES:
            return node
        if name in self.deleted:
            return None
        return self.add(name, self.context.now + self.context.times.initdead_ms)

    def alive(self) -> list[Node]:
        return [node for node in self.nodes.values() if node.alive]

    def legacy_alive(self) -> bool:
        """Return True if a live peer runs Heartbeat 3.0.6, and needs client messages in the old format."""
        return any(node.alive and not node.ours for node in self.nodes.values())
