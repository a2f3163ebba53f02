# SPDX-License-Identifier: GPL-2.0-or-later
"""Bounds the number of connections and the wait for a request, neither of which uvicorn does.

At the limit an old connection is closed and the new one accepted, so that idle sockets cannot keep a load balancer
out. TLS is started here and not by uvicorn: a connection then counts before its handshake, and gets the newest
certificate.
"""

from __future__ import annotations

import asyncio
import asyncio.sslproto
import contextlib
import logging
import socket
import ssl
from collections import Counter
from typing import Any

import msgspec
import uvicorn
from uvicorn.protocols.http.h11_impl import H11Protocol

from ha.mgmtd.errors import Failure
from ha.mgmtd.security.access import CALLER_STATE
from ha.mgmtd.security.limits import HEADER_TIMEOUT_S, MAX_CONNECTIONS, MAX_HEADER_BYTES
from ha.mgmtd.security.tls import Tls

log = logging.getLogger(__name__)

ACCEPT_BATCH = 32
"""Far below MAX_CONNECTIONS, so that a new connection is read before later ones can displace it."""
LISTEN_QUEUE = 2048
TLS_BUFFER_BYTES = 32 * 1024
"""asyncio's default would take 64 MiB for MAX_CONNECTIONS silent connections."""


class LimitedServer(uvicorn.Server):
    """`options` are uvicorn's."""

    def __init__(self, app: Any, tls: Tls | None, **options: Any) -> None:
        asyncio.sslproto.SSLProtocol.max_size = TLS_BUFFER_BYTES  # type: ignore[misc, unused-ignore]
        self._tls = tls
        table = _Table()

        class Protocol(_Connection):
            def __init__(self, **arguments: Any) -> None:
                super().__init__(table, tls, **arguments)

        limits: dict[str, Any] = {"backlog": ACCEPT_BATCH, "h11_max_incomplete_event_size": MAX_HEADER_BYTES}
        super().__init__(uvicorn.Config(app, http=Protocol, **limits, **options))
        logging.getLogger("uvicorn.error").setLevel(logging.ERROR)  # it warns of each bad request, without a limit

    def run(self, sockets: list[socket.socket] | None = None) -> None:
        with self._tls.following() if self._tls else contextlib.nullcontext():
            super().run(sockets)

    async def startup(self, sockets: list[socket.socket] | None = None) -> None:
        await super().startup(sockets)
        for listener in sockets or ():
            listener.listen(LISTEN_QUEUE)  # asyncio uses one number for the batch and for the kernel's queue


class _Table:
    """The open connections with their clients' addresses, the least recently answered first."""

    def __init__(self) -> None:
        self._open: dict[_Connection, str] = {}

    def add(self, connection: _Connection, address: str) -> None:
        if len(self._open) >= MAX_CONNECTIONS:
            counts = Counter(self._open.values())
            victim = min(self._open, key=lambda each: (each.serves_token, -counts[self._open[each]]))
            victim.abort()
        self._open[connection] = address

    def renew(self, connection: _Connection) -> None:
        if connection in self._open:
            self._open[connection] = self._open.pop(connection)

    def remove(self, connection: _Connection) -> None:
        self._open.pop(connection, None)


class _Connection(H11Protocol):
    def __init__(self, table: _Table, tls: Tls | None, **arguments: Any) -> None:
        super().__init__(**arguments)
        self._table = table
        self._tls = tls
        self._is_ready = False
        self._is_lost = False
        self._early = b""
        """Decrypted before `start_tls` returned."""
        self._timer: asyncio.TimerHandle | None = None

    @property
    def _is_serving(self) -> bool:
        return self.cycle is not None and not self.cycle.response_complete

    @property
    def serves_token(self) -> bool:
        return self._is_serving and CALLER_STATE in self.cycle.scope["state"]

    def connection_made(self, transport: asyncio.Transport) -> None:  # type: ignore[override]
        self._socket = transport
        # asyncio skips this for a listener from socket.create_server, and each body would wait 40 ms for an ACK.
        transport.get_extra_info("socket").setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self._table.add(self, (transport.get_extra_info("peername") or ("",))[0])
        self._await_request()
        if self._tls is None:
            self._begin(transport)
        else:
            transport.pause_reading()
            self._handshake = self.loop.create_task(self._start_tls(self._tls.context))

    async def _start_tls(self, context: ssl.SSLContext) -> None:
        try:
            if not self._socket.is_closing():
                transport = await self.loop.start_tls(self._socket, self, context, server_side=True)
                if transport is not None and not self._is_lost:
                    self._begin(transport)
        except OSError as error:
            log.debug("a TLS handshake failed: %s", error)
        finally:
            if not self._is_ready:
                self.abort()

    def _begin(self, transport: asyncio.Transport) -> None:
        super().connection_made(transport)
        self._is_ready = True
        early, self._early = self._early, b""
        if early:
            self.data_received(early)

    def data_received(self, data: bytes) -> None:
        if self._is_ready:
            super().data_received(data)
        else:
            self._early += data

    def on_response_complete(self) -> None:
        self._table.renew(self)
        self._await_request()
        super().on_response_complete()

    def _await_request(self) -> None:
        if self._timer is not None:
            self._timer.cancel()
        self._timer = self.loop.call_later(HEADER_TIMEOUT_S, self._on_timeout)

    def _on_timeout(self) -> None:
        if self._is_ready and self._socket.get_write_buffer_size():
            self._await_request()  # a slow client is still reading the last response
        elif not self._is_serving:
            self.abort()

    def send_400_response(self, msg: str) -> None:
        if not self._is_serving:
            cause = f"the request is not valid HTTP, or its headers are larger than {MAX_HEADER_BYTES} bytes"
            body = msgspec.json.encode(Failure("invalid", cause))
            head = b"HTTP/1.1 400 Bad Request\r\ncontent-type: application/json\r\nconnection: close\r\n"
            self.transport.write(b"%scontent-length: %d\r\n\r\n%s" % (head, len(body), body))
        self.transport.close()

    def abort(self) -> None:
        self._forget()
        self._socket.abort()

    def connection_lost(self, exc: Exception | None) -> None:
        self._forget()
        if self._is_ready:
            super().connection_lost(exc)

    def _forget(self) -> None:
        self._is_lost = True
        self._table.remove(self)
        if self._timer is not None:
            self._timer.cancel()
