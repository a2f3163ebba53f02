# SPDX-License-Identifier: GPL-2.0-or-later
"""An established TLS channel.

A Read is only served from the loop's poll, and each turn handles a bounded number of records. So a peer that sends
without pause delays neither the other channels nor the heartbeat to apphbd.
"""

from __future__ import annotations

import socket
from collections import deque
from collections.abc import Callable, Iterable

from ha.remote.io.gnutls import RECORD_BYTES, Session, TlsError
from ha.remote.model.channel import MAX_READ_BYTES, MAX_UNSENT_BYTES, Data, Failed
from ha.shell.loop import Loop

RECORDS_PER_TURN = 64


class Stream:
    """Owns the socket and the session. `peer` is the host and port, for messages."""

    def __init__(self, loop: Loop, connection: socket.socket, session: Session, peer: str) -> None:
        self._loop = loop
        self._socket = connection
        self._session = session
        self._peer = peer
        self._reader: Callable[[Data | Failed], None] | None = None
        self._unsent: deque[memoryview] = deque()
        self._unsent_bytes = 0
        self._failure: Failed | None = None
        """Set when the socket is closed. It is the outcome of the next Read."""

    def read(self, done: Callable[[Data | Failed], None]) -> None:
        assert self._reader is None, f"a second Read from {self._peer}"
        if self._failure is not None:
            done(self._failure)
            return
        self._reader = done
        self._loop.watch(self._socket.fileno(), self._on_readable)

    def write(self, records: Iterable[bytes]) -> None:
        if self._failure is not None:
            return
        is_waiting = bool(self._unsent)
        for record in filter(None, records):
            self._unsent.append(memoryview(record))
            self._unsent_bytes += len(record)
        if self._unsent_bytes > MAX_UNSENT_BYTES:
            limit = f"{MAX_UNSENT_BYTES // 2**20} MiB"
            self._fail(Failed("overflow", f"{self._peer} is not reading: more than {limit} are waiting to be sent"))
        elif not is_waiting:
            self._flush()

    def close(self) -> None:
        if self._failure is None:
            self._flush()
        if self._failure is None:
            if not self._unsent:
                self._session.announce_end()
            self._fail(Failed("closed", f"the connection to {self._peer} was closed by this node"))

    def _on_readable(self) -> None:
        if self._reader is None:
            self._loop.unwatch(self._socket.fileno())
            self._watch_writable()
            return
        received = bytearray()
        failure = None
        try:
            for _ in range(RECORDS_PER_TURN):
                if len(received) + RECORD_BYTES > MAX_READ_BYTES or (record := self._session.receive()) is None:
                    break
                received += record
        except TlsError as error:
            failure = self._failure_for(error)
        if received:
            done, self._reader = self._reader, None
            done(Data(bytes(received)))
        if failure is None:
            acknowledge_now(self._socket)
        else:
            self._fail(failure)

    def _flush(self) -> None:
        """Send queued records, in as few packets as possible.

        After a frame's header, pacemaker-remoted serves no other client for up to a minute until the body arrives. If
        they were two packets, a power loss between them would keep the next connection host out.
        """
        self._socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_CORK, 1)
        try:
            for _ in range(RECORDS_PER_TURN):
                if not self._unsent or (sent := self._session.send(bytes(self._unsent[0][:RECORD_BYTES]))) is None:
                    break
                self._unsent_bytes -= sent
                if rest := self._unsent.popleft()[sent:]:
                    self._unsent.appendleft(rest)
        except TlsError as error:
            self._fail(self._failure_for(error))
        else:
            self._socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_CORK, 0)
            self._watch_writable()

    def _watch_writable(self) -> None:
        self._loop.watch_writable(self._socket.fileno(), self._flush if self._unsent else None)

    def _failure_for(self, error: TlsError) -> Failed:
        if error.is_disconnect:
            cause = "pacemaker-remoted has exited, or its host has restarted"
            return Failed("closed", f"{self._peer} closed the connection: probably {cause}")
        return Failed("closed", f"invalid TLS data from {self._peer}: {error}")

    def _fail(self, failure: Failed) -> None:
        self._failure = failure
        self._loop.unwatch(self._socket.fileno())
        self._session.free()
        self._socket.close()
        self._unsent.clear()
        if self._reader is not None:
            done, self._reader = self._reader, None
            done(failure)


def acknowledge_now(connection: socket.socket) -> None:
    """Send a delayed TCP acknowledgement at once.

    pacemaker-remoted writes a frame in two pieces without TCP_NODELAY, so the second waits 40 ms for the
    acknowledgement of the first. The kernel forgets this option, so it is set after every read.
    """
    connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_QUICKACK, 1)
