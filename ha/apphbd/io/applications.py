# SPDX-License-Identifier: GPL-2.0-or-later
"""The classic apphb socket, for applications that use Heartbeat's client protocol."""

from __future__ import annotations

import socket
from collections import Counter
from collections.abc import Callable
from typing import Protocol

from ha.apphbd.model.applications import SOCKET, ProtocolError, Requests, answer
from ha.apphbd.msg import AppAnswer
from ha.ipc import credentials
from ha.ipc.listener import MODE_FOR_EVERYBODY, Listener
from ha.ipc.log_limits import Moderation
from ha.lib.machine import Client, Instant, Local, Message
from ha.root import Root

PROGRAM = "apphb"

MAX_CONNECTIONS = 320
MAX_CONNECTIONS_PER_USER = 80
"""The most connections of one user other than root. A connection beyond either limit is closed at once."""
BACKLOG = 256
READ_BYTES = 1024

MAX_REQUESTS_PER_PERIOD = 192
PERIOD_MS = 50
"""The period of the rate limit for each user other than root. A flood must not keep apphbd from detecting hangs."""


class Host(Protocol):
    """The callbacks that the socket needs from apphbd's loop."""

    def now(self) -> Instant: ...
    def watch(self, fd: int, on_readable: Callable[[], None], /) -> None: ...
    def unwatch(self, fd: int, /) -> None: ...
    def heard(self, peer: Local | Client, message: Message) -> None: ...
    def unlinked(self, peer: Local | Client) -> None: ...
    def note_link(self, text: str) -> None: ...


class Connection:
    def __init__(self, owner: ApplicationSocket, stream: socket.socket, address: Client) -> None:
        self.stream = stream
        self.address = address
        self._owner = owner
        self._requests = Requests()

    def readable(self) -> None:
        if self._owner.throttle(self):
            return
        try:
            data = self.stream.recv(READ_BYTES)
        except BlockingIOError:
            return
        except OSError:
            data = b""
        try:
            requests = self._requests.feed(data) if data else []
        except ProtocolError as error:
            self._owner.complain(f"pid {self.address.pid}: {error}")
            data = b""
        else:
            self._owner.served[self.address.uid] += max(1, len(requests))
            for request in requests:
                self._owner.host.heard(self.address, request)
        if not data:
            self._owner.close_one(self)

    def send(self, data: bytes) -> None:
        """Send an answer. Close the connection if it does not fit, because the application is then not reading."""
        try:
            whole = self.stream.send(data, socket.MSG_NOSIGNAL) == len(data)
        except OSError:
            whole = False
        if not whole:
            self._owner.close_one(self)


class ApplicationSocket:
    """Accepts and serves applications. Their Client addresses have negative serials, unlike those of the `apphbd`
    socket.
    """

    def __init__(self, root: Root, host: Host) -> None:
        self.host = host
        self._connections: dict[Client, Connection] = {}
        self._serial = 0
        self.served: Counter[int] = Counter()
        """The number of requests of each uid in the current period."""
        self._period_end: Instant = 0
        self._throttled: list[Connection] = []
        self._complaints = Moderation("rejected requests on the apphb socket")
        # The socket is open to every user. The core limits the registrations of each.
        self._listener = Listener(root.path(SOCKET), host, self._accept, BACKLOG, MODE_FOR_EVERYBODY)

    def close(self) -> None:
        for connection in self._connections.values():
            self.host.unwatch(connection.stream.fileno())
            connection.stream.close()
        self._listener.close()

    def send(self, to: Client, message: Message) -> bool:
        """Send an AppAnswer; the protocol has no other messages. Return False if `to` is not connected here."""
        connection = self._connections.get(to)
        if connection is not None and isinstance(message, AppAnswer):
            connection.send(answer(message.error))
        return connection is not None

    def throttle(self, connection: Connection) -> bool:
        """Return True if the connection's user has reached the rate limit, and stop reading from it until `due`."""
        self.resume()
        uid = connection.address.uid
        if not uid or self.served[uid] < MAX_REQUESTS_PER_PERIOD:
            return False
        self.host.unwatch(connection.stream.fileno())
        self._throttled.append(connection)
        return True

    @property
    def due(self) -> Instant | None:
        return self._period_end if self._throttled else None

    def resume(self) -> None:
        """Begin a new rate limit period if the current one is over, and read from the throttled connections again."""
        now = self.host.now()
        if now < self._period_end:
            return
        self._period_end = now + PERIOD_MS
        self.served.clear()
        for connection in self._throttled:
            if connection.address in self._connections:
                self.host.watch(connection.stream.fileno(), connection.readable)
        self._throttled.clear()

    def complain(self, text: str) -> None:
        now = self.host.now()
        if left_out := self._complaints.summary(now):
            self.host.note_link(left_out)
        if self._complaints.admits(now):
            self.host.note_link(f"apphb.comm: {text}")

    def _accept(self, stream: socket.socket) -> None:
        if len(self._connections) >= MAX_CONNECTIONS:
            self.complain(f"rejecting a connection: the limit of {MAX_CONNECTIONS} is reached")
            stream.close()
            return
        peer = credentials.peer_of(stream)
        if peer.uid and sum(known.uid == peer.uid for known in self._connections) >= MAX_CONNECTIONS_PER_USER:
            self.complain(
                f"rejecting a connection from uid {peer.uid}: its limit of {MAX_CONNECTIONS_PER_USER} is reached"
            )
            stream.close()
            return
        self._serial -= 1
        connection = Connection(self, stream, Client(PROGRAM, self._serial, peer.uid, peer.gid, peer.pid))
        self._connections[connection.address] = connection
        self.host.watch(stream.fileno(), connection.readable)

    def close_one(self, connection: Connection) -> None:
        if self._connections.pop(connection.address, None) is not None:
            self.host.unwatch(connection.stream.fileno())
            connection.stream.close()
            self.host.unlinked(connection.address)
