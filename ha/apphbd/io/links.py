# SPDX-License-Identifier: GPL-2.0-or-later
"""A listening stream socket for rmd and apphbd. A worker or tool connects, sends Hello, and then exchanges messages.

The workers use the richer implementation in `ha.shell`, which is a layer above these two. This one never connects out.
"""

from __future__ import annotations

import socket
from collections.abc import Callable
from typing import Protocol

from ha.ipc import credentials
from ha.ipc.admission import refusal
from ha.ipc.hello import PROTOCOL, Hello, Refused, Welcome
from ha.ipc.limits import MAX_HELLO_BYTES, MAX_PROGRAM_FRAME_BYTES
from ha.ipc.listener import Listener
from ha.ipc.log_limits import Moderation
from ha.ipc.stream import MessageStream
from ha.lib.machine import Client, Instant, Local, Message
from ha.root import Root

MAX_PEERS = 64
"""The most simultaneous connections. A further one is closed at once."""

MAX_UNIDENTIFIED = 16
"""The most connections that have not sent Hello yet. A further one closes the oldest of them."""

BACKLOG = 256
"""The length of the kernel's queue of connections that are not accepted yet."""

MAX_QUEUED_BYTES = 4 * 1024 * 1024
"""A peer is disconnected if more than this is queued for it."""


class Host(Protocol):
    """The callbacks that the socket needs from its event loop."""

    def now(self) -> Instant: ...
    def watch(self, fd: int, on_readable: Callable[[], None], /) -> None: ...
    def watch_writable(self, fd: int, on_writable: Callable[[], None] | None, /) -> None: ...
    def unwatch(self, fd: int, /) -> None: ...
    def heard(self, peer: Local | Client, message: Message) -> None: ...
    def linked(self, peer: Local | Client) -> None: ...
    def unlinked(self, peer: Local | Client) -> None: ...
    def note_link(self, text: str) -> None: ...


class Peer(MessageStream):
    """One accepted connection. `address` is None until it has sent Hello."""

    def __init__(self, server: MessageSocket, stream: socket.socket) -> None:
        super().__init__(server.host, stream, limit=MAX_HELLO_BYTES, max_queued=MAX_QUEUED_BYTES)
        self.server = server
        self.address: Local | Client | None = None

    def arrived(self, message: Message) -> None:
        self.server.arrived(self, message)

    def gone(self, reason: str) -> None:
        self.server.gone(self, reason)

    def on_invalid_data(self, text: str) -> None:
        self.server.complain(f"connection closed: {text}")


class MessageSocket:
    """The listening socket `name` of a node, with all its connections."""

    def __init__(self, name: str, node: str, incarnation: str, root: Root, host: Host) -> None:
        self.name = name
        self.node = node
        self.incarnation = incarnation
        self.host = host
        self._unidentified: dict[Peer, None] = {}
        self._peers: dict[Local | Client, Peer] = {}
        self._serial = 0
        self._complaints = Moderation("rejected connections and requests")
        self._listener = Listener(root.socket(name), host, self._accept, BACKLOG)

    def close(self) -> None:
        for peer in [*self._unidentified, *self._peers.values()]:
            peer.close()
        self._listener.close()

    def send(self, to: Local | Client, message: Message) -> bool:
        """Send a message to a peer. Return False if that peer is not connected."""
        peer = self._peers.get(to)
        if peer is not None:
            peer.send(message)
        return peer is not None

    def connected(self, address: Local | Client) -> bool:
        return address in self._peers

    def _accept(self, stream: socket.socket) -> None:
        if len(self._unidentified) + len(self._peers) >= MAX_PEERS:
            stream.close()
            self.complain(f"rejecting a connection: the limit of {MAX_PEERS} is reached")
            return
        self._unidentified[Peer(self, stream)] = None
        if len(self._unidentified) > MAX_UNIDENTIFIED:
            next(iter(self._unidentified)).close("the client did not identify itself")

    def arrived(self, peer: Peer, message: Message) -> None:
        if peer.address is not None:
            self.host.heard(peer.address, message)
            return
        reason = refusal(message, credentials.peer_of(peer.stream), self.name)
        if reason:
            self.complain(f"rejecting a connection: {reason}")
            peer.send(Refused(reason=reason))
            peer.close()
            return
        assert isinstance(message, Hello)
        self._welcome(peer, message)

    def _welcome(self, peer: Peer, hello: Hello) -> None:
        self._unidentified.pop(peer, None)
        peer.reader.limit = MAX_PROGRAM_FRAME_BYTES
        address: Local | Client
        if hello.kind == "worker":
            address = Local(hello.name)
            former = self._peers.get(address)
            if former is not None:
                former.close("replaced by a new connection")
        else:
            self._serial += 1
            who = credentials.peer_of(peer.stream)
            address = Client(hello.name, self._serial, who.uid, who.gid, who.pid)
        peer.address = address
        self._peers[address] = peer
        peer.send(Welcome(protocol=PROTOCOL, name=self.name, node=self.node, incarnation=self.incarnation))
        if not peer.closed:
            self.host.linked(address)

    def gone(self, peer: Peer, reason: str) -> None:
        """Forget a connection that has closed, and log the `reason` if there is one."""
        self._unidentified.pop(peer, None)
        if peer.address is not None and self._peers.get(peer.address) is peer:
            del self._peers[peer.address]
            self.host.unlinked(peer.address)
        if reason:
            self.complain(f"connection closed: {reason}")

    def complain(self, text: str) -> None:
        """Log a peer's misbehaviour. In a flood, only the first few lines and a count are logged."""
        now = self.host.now()
        if left_out := self._complaints.summary(now):
            self.host.note_link(f"{self.name}: {left_out}")
        if self._complaints.admits(now):
            self.host.note_link(f"{self.name}: {text}")
