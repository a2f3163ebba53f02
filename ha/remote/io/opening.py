# SPDX-License-Identifier: GPL-2.0-or-later
"""Opens one channel: connects to each of the host's addresses in turn, then does the TLS handshake.

Every socket is reset when it is closed, also by the death of the process. After an ordinary close, the kernel would go
on retransmitting. A start could then reach the remote host after a partition, when the resource runs elsewhere.
"""

from __future__ import annotations

import errno
import os
import socket
import struct
from collections import deque
from collections.abc import Callable, Sequence
from functools import partial
from typing import Any, TypeAlias

from ha.remote.io.gnutls import Session, TlsError
from ha.remote.io.stream import Stream, acknowledge_now
from ha.remote.model.channel import Failed, Open
from ha.shell.loop import Loop

Address: TypeAlias = tuple[socket.AddressFamily, tuple[Any, ...]]

RESET_ON_CLOSE = struct.pack("ii", 1, 0)
"""struct linger: on, for no time."""


class Opening:
    """One Open in progress. It calls `done` exactly once, at the latest when the request's timeout is over."""

    def __init__(self, loop: Loop, request: Open, done: Callable[[Stream | Failed], None]) -> None:
        self.request = request
        self._loop = loop
        self._done: Callable[[Stream | Failed], None] | None = done
        self._peer = f"{request.host} port {request.port}"
        self._deadline = loop.now() + request.timeout_ms
        self._addresses: deque[Address] = deque()
        self._session: Session | None = None
        self._socket: socket.socket | None = None
        self._is_connected = False
        self._refusal: Failed | None = None
        """Set if an address has refused the connection, which explains more than another's being unreachable."""
        loop.call_at(self._deadline, self._on_timeout)

    @property
    def is_pending(self) -> bool:
        return self._done is not None

    def connect(self, session: Session, addresses: Sequence[Address]) -> None:
        """Continue with the resolved addresses. This takes over the session."""
        self._session = session
        self._addresses.extend(addresses)
        self._try_next_address()

    def fail(self, failure: Failed) -> None:
        self._close_socket()
        if self._session is not None:
            self._session.free()
        self._finish(failure)

    def close(self) -> None:
        self.fail(Failed("closed", f"the attempt to connect to {self._peer} was cancelled"))

    def _finish(self, outcome: Stream | Failed) -> None:
        done, self._done = self._done, None
        self._socket = self._session = None
        if done is not None:
            done(outcome)

    def _close_socket(self) -> None:
        if self._socket is not None:
            self._loop.unwatch(self._socket.fileno())
            self._socket.close()
            self._socket = None

    def _on_timeout(self) -> None:
        if self._is_connected:
            reason = f"no TLS handshake from {self._peer}: pacemaker-remoted hangs, or another service has this port"
        elif self._session is not None:
            reason = f"no answer from {self._peer}: the host is down, or a firewall drops the packets"
        else:
            reason = f"cannot resolve {self.request.host} in time: check the name servers, or give an address"
        self.fail(self._refusal if self._refusal and not self._is_connected else Failed("timeout", reason))

    # TCP -------------------------------------------------------------------------------------------------------------

    def _try_next_address(self) -> None:
        self._close_socket()
        family, address = self._addresses.popleft()
        try:
            self._socket = connection = socket.socket(family, socket.SOCK_STREAM | socket.SOCK_NONBLOCK)
            connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, RESET_ON_CLOSE)
        except OSError as error:
            self._on_connect_failed(error.errno or errno.EIO)
            return
        if self._addresses:
            share_ms = (self._deadline - self._loop.now()) // (len(self._addresses) + 1)
            self._loop.call_at(self._loop.now() + share_ms, partial(self._give_up_address, connection))
        self._continue_connecting(connection, (address[0], self.request.port, *address[2:]))

    def _give_up_address(self, connection: socket.socket) -> None:
        if connection is self._socket and not self._is_connected:
            self._try_next_address()

    def _continue_connecting(self, connection: socket.socket, address: tuple[Any, ...]) -> None:
        code = connection.connect_ex(address)
        if code in (errno.EINPROGRESS, errno.EALREADY):
            self._loop.watch_writable(connection.fileno(), partial(self._continue_connecting, connection, address))
        elif code in (0, errno.EISCONN):
            assert self._session is not None
            self._is_connected = True
            self._session.attach(connection.fileno())
            self._continue_handshake()
        else:
            self._on_connect_failed(code)

    def _on_connect_failed(self, code: int) -> None:
        if code == errno.ECONNREFUSED:
            reason = f"{self._peer} refused the connection: pacemaker-remoted is not running, or has another port"
            self._refusal = Failed("refused", reason)
        if self._addresses:
            self._try_next_address()
        else:
            self.fail(self._refusal or Failed("unreachable", f"cannot connect to {self._peer}: {os.strerror(code)}"))

    # TLS -------------------------------------------------------------------------------------------------------------

    def _continue_handshake(self) -> None:
        connection, session = self._socket, self._session
        assert connection is not None and session is not None
        self._loop.unwatch(connection.fileno())
        try:
            is_complete = session.handshake()
        except TlsError as error:
            self.fail(self._handshake_failure(session, error))
            return
        acknowledge_now(connection)
        if is_complete:
            self._finish(Stream(self._loop, connection, session, self._peer))
        elif session.wants_to_write:
            self._loop.watch_writable(connection.fileno(), self._continue_handshake)
        else:
            self._loop.watch(connection.fileno(), self._continue_handshake)

    def _handshake_failure(self, session: Session, error: TlsError) -> Failed:
        if error.is_garbage and not session.peer_uses_tls:
            return Failed("handshake", f"{self._peer} does not answer with TLS: probably another service has this port")
        detail = "" if error.is_disconnect or error.is_garbage else f" ({error})"
        cause = "probably the key (authkey) differs between the hosts"
        return Failed("handshake", f"TLS handshake with {self._peer} failed: {cause}{detail}")
