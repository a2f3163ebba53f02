# SPDX-License-Identifier: GPL-2.0-or-later
"""Simulated TCP connections, with the behaviour of Linux that matters in a failure.

* Data that cannot be delivered is retransmitted with exponential backoff, so it may arrive long after a partition
  has healed. `close` does not end that, but `abort` does.
* A machine that loses power sends nothing. Its peer notices only if it sends something after the next boot.
* A segment for a closed socket is answered with a reset.

Not simulated: TLS, keepalives, flow control, and lost acknowledgements.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable

from ha.sim.agenda import MS, SECOND
from ha.sim.computer import Computer
from ha.sim.world import World

FIRST_RETRY_US = 200 * MS
LONGEST_RETRY_US = 120 * SECOND
MAX_RETRIES = 15
"""The default of net.ipv4.tcp_retries2, which amounts to 15 minutes."""

END = b""
"""The segment that ends a stream."""


def passes(world: World, sender: Computer, receiver: Computer) -> bool:
    """Return True if a packet that is sent now reaches the receiver's kernel."""
    if not (sender.powered and receiver.powered) or sender.paused or receiver.paused:
        return False
    network = world.network
    if network.is_cut(sender.network_name, receiver.network_name, "") or network.is_cut(sender.name, receiver.name, ""):
        return False
    return not network.quality.loss or world.chance("tcp").random() >= network.quality.loss


class Socket:
    """One end of a connection. Its owner sets `on_readable`, which is called when data or the end has arrived."""

    peer: Socket

    def __init__(self, world: World, computer: Computer) -> None:
        self.computer = computer
        self.on_readable: Callable[[], None] = lambda: None
        self.has_ended = False
        """The peer has closed or reset the connection. Data that arrived earlier can still be read."""
        self._world = world
        self._boot = computer.boot
        self._is_closed = False
        self._is_aborted = False
        self._received = bytearray()
        self._unsent: deque[bytes] = deque()

    @property
    def is_open(self) -> bool:
        return not self._is_closed and self.computer.host.is_up_since(self._boot)

    def read(self, limit: int | None = None) -> bytes:
        data = bytes(self._received[:limit])
        del self._received[:limit]
        return data

    def write(self, data: bytes) -> None:
        assert data, "an empty segment would end the stream"
        if self.is_open:
            self._queue(data)

    def close(self) -> None:
        if self.is_open:
            self._is_closed = True
            self._queue(END)

    def abort(self) -> None:
        """Close the socket as with a SO_LINGER of 0: what the next attempt cannot deliver is lost, the reset too."""
        self._is_aborted = True
        self.close()

    def _queue(self, segment: bytes) -> None:
        self._unsent.append(segment)
        if len(self._unsent) == 1:
            self._world.agenda.after(self._world.network.quality.delay_us, lambda: self._transmit(0))

    def _transmit(self, retries: int) -> None:
        if not self._unsent or not self.computer.host.is_up_since(self._boot):
            return
        if self._is_aborted and retries:
            self._unsent = deque([END])
        if passes(self._world, self.computer, self.peer.computer):
            if self.peer.is_open:
                segments, self._unsent = self._unsent, deque()
                self.peer.receive(b"".join(segments), is_last=END in segments)
                return
            if passes(self._world, self.peer.computer, self.computer):
                self._reset()
                return
        if retries == MAX_RETRIES or self._is_aborted:
            self._reset()
            return
        self._world.agenda.after(min(FIRST_RETRY_US << retries, LONGEST_RETRY_US), lambda: self._transmit(retries + 1))

    def _reset(self) -> None:
        self._unsent.clear()
        self.receive(b"", is_last=True)

    def receive(self, data: bytes, *, is_last: bool) -> None:
        if self.is_open:
            self._received += data
            self.has_ended |= is_last
            self.on_readable()


def connect(world: World, client: Computer, server: Computer) -> tuple[Socket, Socket]:
    """Return the client's and the server's end of a new connection."""
    one, other = Socket(world, client), Socket(world, server)
    one.peer, other.peer = other, one
    return one, other
