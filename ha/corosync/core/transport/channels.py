# SPDX-License-Identifier: GPL-2.0-or-later
"""The channel to each peer: who is at its other end, and the frames that are sent through it.

Problem. Workers resend only on evidence of a loss, which is a ModuleStatus of their peer daemon. Messages are lost when
a transport restarts, in a partition, and when a queue overflows, and only one of the two nodes may notice.

Rule. A node that notices a possible loss resets the channel. It reports the peer's workers as down and asks the peer to
announce them again, and it announces its own workers in a new epoch, which the peer reports as down and up. So the
workers on both nodes receive `up` after the last lost message. The Hello in each new ring exposes a loss at the very
end of the old one, as a gap in the serials of the pieces.

A worker's ModuleUp and ModuleDown travel in the stream of its messages, so they keep their place among those.
"""

from __future__ import annotations

from ha.corosync.core.pieces import EVERYONE
from ha.corosync.core.session import Session
from ha.corosync.core.transport.frames import Header, Hello, ModuleDown, ModuleUp, encode_frame
from ha.corosync.core.transport.nodes import Nodes, Peer
from ha.corosync.model.api import GroupChanged, Process, RingChanged
from ha.corosync.model.settings import Settings
from ha.heartbeat.core.modules import HEARTBEAT, Modules
from ha.lib.machine import Outbox

MISSING_TIMER, RESET_TIMER = "missing", "reset"
RESET_DELAY_MS = 200
"""The wait before a reset for lost or malformed frames, so that two nodes cannot keep each other busy with resets."""


class Channels:
    def __init__(self, outbox: Outbox, session: Session, nodes: Nodes, modules: Modules, boot_id: str) -> None:
        self._outbox = outbox
        self._session = session
        self._nodes = nodes
        self._modules = modules
        self._boot_id = boot_id
        self._epoch = 0
        self._connected_in: dict[str, int | None] = {}
        """The epoch in which each worker of this node has connected, or None if it has disconnected since."""
        self._due_resets: set[int] = set()
        self._deadtime_ms = 0
        self.nothing_runs = False

    # Who is at the other end -----------------------------------------------------------------------------------------

    def on_node_list(self, settings: Settings, names: dict[int, str]) -> None:
        """Follow the other nodes of corosync's node list, given by id."""
        self._deadtime_ms = settings.deadtime_ms
        for peer in self._nodes:
            if names.get(peer.node_id) != peer.name:
                self._close(peer)
                self._nodes.set_state(peer, "init", "removed from corosync's node list")
                del self._nodes.by_id[peer.node_id]
        for node_id, name in names.items():
            peer = self._nodes.by_id.setdefault(node_id, Peer(name, node_id))
            if peer.state == "init":
                self._await(peer)
        self._open_channels()

    def on_group_changed(self, change: GroupChanged) -> None:
        reasons = dict(change.left)
        for peer in self._nodes:
            if peer.process is None or (peer.process in change.members and peer.process not in reasons):
                continue
            reason = reasons.get(peer.process, "node down")
            self._close(peer)
            if peer.nothing_runs:
                self._nodes.set_state(peer, "left", "it has shut down cleanly")
            elif reason == "node down":
                self._nodes.set_state(peer, "dead", "corosync has formed a new ring without it", self._deadtime_ms)
            else:
                self._await(peer)
        self._open_channels()

    def on_ring_changed(self, change: RingChanged) -> None:
        for peer in self._nodes:
            if peer.is_alive and peer.process is None and peer.node_id not in change.node_ids:
                self._nodes.set_state(peer, "dead", "corosync has formed a new ring without it", self._deadtime_ms)
        self.announce_state()

    def on_disconnected(self) -> None:
        for peer in self._nodes:
            self._close(peer)
            peer.links = {}
            self._nodes.set_state(peer, "init", "this node has lost its connection to corosync")

    def on_timer(self, kind: str, node_id: int) -> None:
        peer = self._nodes.by_id.get(node_id)
        if kind == RESET_TIMER:
            self._due_resets.discard(node_id)
            if peer is not None and peer.process is not None:
                self._reset(peer)
        elif peer is not None and peer.process is None and peer.state != "left" and self._session.process is not None:
            evidence = f"its heartbeat worker has not been in corosync's process group for {self._deadtime_ms} ms"
            self._nodes.set_state(peer, "dead", evidence, self._deadtime_ms)

    def peer_of(self, sender: Process) -> Peer | None:
        peer = self._nodes.by_id.get(sender.node_id)
        return peer if peer is not None and peer.process == sender else None

    def _await(self, peer: Peer) -> None:
        self._outbox.arm_in(f"{MISSING_TIMER}:{peer.node_id}", self._deadtime_ms)

    def _open_channels(self) -> None:
        """Adopt the group's processes. Of two on one node, the second is adopted when the first has left."""
        for process in self._session.members:
            peer = self._nodes.by_id.get(process.node_id)
            if peer is not None and peer.process is None:
                peer.process, peer.nothing_runs = process, False
                self._outbox.disarm(f"{MISSING_TIMER}:{peer.node_id}")
                if not peer.is_alive:
                    self._nodes.set_state(peer, "up", "it has joined corosync's process group")
                self._reset(peer)

    def _close(self, peer: Peer) -> None:
        peer.process = None
        self._session.discard(peer.node_id)
        self._session.pause(peer.node_id, frozenset())

    # Losses ----------------------------------------------------------------------------------------------------------

    def on_loss(self, peer: Peer) -> None:
        """Report that messages to or from the peer are lost, and schedule the reset."""
        self._nodes.mark_modules_down(peer)
        if peer.node_id not in self._due_resets:
            self._due_resets.add(peer.node_id)
            self._outbox.arm_in(f"{RESET_TIMER}:{peer.node_id}", RESET_DELAY_MS)

    def _reset(self, peer: Peer) -> None:
        self._nodes.mark_modules_down(peer)
        peer.epoch = self._next_epoch()
        self._greet(peer, asks=True)

    def _next_epoch(self) -> int:
        self._epoch += 1
        return self._epoch

    # Frames ----------------------------------------------------------------------------------------------------------

    def on_hello(self, peer: Peer, hello: Hello) -> None:
        peer.boot_id, peer.nothing_runs = hello.boot_id, hello.nothing_runs
        self._nodes.set_state(peer, "active", "its heartbeat worker has answered")
        self._session.pause(peer.node_id, frozenset(hello.congested) - {HEARTBEAT})
        if hello.asks:
            self._greet(peer, asks=False)

    def announce_state(self) -> None:
        self.send(None, self._hello(asks=False))

    def announce_connected(self, module: str) -> None:
        self._connected_in[module] = self._next_epoch()
        for peer in self._nodes.reachable():
            self._send_module_state(peer, module)

    def announce_disconnected(self, module: str) -> None:
        self._connected_in[module] = None
        self.send(None, ModuleDown(module))

    def _hello(self, *, asks: bool) -> Hello:
        return Hello(self._boot_id, self.nothing_runs, tuple(self._modules.congested), asks)

    def _greet(self, peer: Peer, *, asks: bool) -> None:
        self.send(peer, self._hello(asks=asks))
        for module in self._connected_in:
            self._send_module_state(peer, module)

    def _send_module_state(self, peer: Peer, module: str) -> None:
        epoch = self._connected_in[module]
        self.send(peer, ModuleDown(module) if epoch is None else ModuleUp(module, max(peer.epoch, epoch)))

    def send(self, peer: Peer | None, header: Header, body: bytes = b"") -> None:
        """Queue a frame for one reachable peer, or for all. A full queue is dropped, which resets its channel."""
        recipients = self._nodes.reachable() if peer is None else [peer]
        if not recipients:
            return
        frame, stream = encode_frame(header, body), HEARTBEAT if isinstance(header, Hello) else header.module
        if peer is None and self._session.send(frame, EVERYONE, stream):
            return
        for recipient in recipients:
            if not self._session.send(frame, recipient.node_id, stream):
                self._outbox.log("error", f"node {recipient.name}: resetting the connection: the send queue is full")
                self._session.discard(recipient.node_id)
                self.on_loss(recipient)
