# SPDX-License-Identifier: GPL-2.0-or-later
"""gatewayd's shell adapter: the clients that wait for the core's decision, and the table of connections."""

from __future__ import annotations

import contextlib
import glob
import os
import shutil
import signal
import socket
from collections import deque
from collections.abc import Mapping
from functools import partial

from ha.gateway.io.connection import SHARED_MEMORY, Connection
from ha.gateway.io.handshakes import Handshakes, response
from ha.gateway.io.node_ids import read_node_ids
from ha.gateway.model.connections import (
    Accept,
    Admit,
    Caller,
    Close,
    Done,
    Ended,
    ExitIfUnused,
    ReadNodeIds,
    Receive,
    Reject,
    Transmit,
)
from ha.gateway.model.messages import Outgoing, ProtocolError, chunks_of, needs_compression
from ha.rmd.io.gateway import LISTENERS_VARIABLE, SERVERS
from ha.shell.loop import Loop
from ha.shell.threads import Threads


def inherited_listeners() -> dict[str, socket.socket]:
    """Return rmd's listening sockets by the name of their server. There are none if rmd could not create them."""
    first = os.environ.pop(LISTENERS_VARIABLE, None)
    if first is None:
        return {}
    return {server: socket.socket(fileno=number) for number, server in enumerate(SERVERS, int(first))}


class SocketAdapter:
    """Serves the requests of `ha.gateway.model.connections`."""

    requests: tuple[type, ...] = (Accept, Admit, Reject, Receive, Transmit, Close, ReadNodeIds, ExitIfUnused)

    def __init__(self, listeners: Mapping[str, socket.socket]) -> None:
        self._listeners = listeners
        self._accepting = ""
        self._unreported: deque[Caller] = deque()
        self._undecided: dict[int, tuple[Caller, socket.socket]] = {}
        self._connections: dict[int, Connection] = {}

    def open(self, loop: Loop) -> None:
        self._loop = loop
        self._prefix = f"qb-{loop.root.shared_memory('gatewayd').removeprefix('/')}-"
        for folder in glob.glob(f"{SHARED_MEMORY}/{self._prefix}*"):  # left by a worker that was killed
            shutil.rmtree(folder, ignore_errors=True)
        self._compressor = Threads("gatewayd-compress", 1, loop.call_threadsafe)
        self._handshakes = Handshakes(loop, self._listeners, self._on_caller)

    def execute(self, operation: str, request: object) -> None:
        match request:
            case Accept():
                self._accepting = operation
                self._report()
                return
            case Admit():
                self._admit(operation, request)
                return
            case Receive(number) if number in self._connections:
                self._connections[number].receive(operation)
                return
            case Transmit(number) if number in self._connections:
                self._transmit(operation, self._connections[number], request)
                return
            case ReadNodeIds():
                self._loop.in_thread(operation, read_node_ids, self._loop.root)
                return
            case Reject(number, error):
                with self._undecided.pop(number)[1] as stream, contextlib.suppress(OSError):  # it may have gone
                    stream.send(response(error))
            case Close(number) if number in self._connections:
                self._connections[number].close()
            case ExitIfUnused() if self._handshakes.is_idle and not (self._undecided or self._connections):
                self._handshakes.stop_accepting()
                signal.raise_signal(signal.SIGTERM)  # the shell's clean shutdown
        self._loop.finish(operation, Done())

    def close(self) -> None:
        for connection in list(self._connections.values()):
            connection.close()

    def _on_caller(self, caller: Caller, stream: socket.socket) -> None:
        self._undecided[caller.connection] = (caller, stream)
        self._unreported.append(caller)
        self._report()

    def _report(self) -> None:
        if self._accepting and self._unreported:
            operation, self._accepting = self._accepting, ""
            self._loop.finish(operation, self._unreported.popleft())

    def _admit(self, operation: str, request: Admit) -> None:
        def on_end(outcome: Ended) -> None:
            self._connections.pop(request.connection, None)
            self._loop.finish(operation, outcome)

        caller, stream = self._undecided.pop(request.connection)
        try:
            self._connections[request.connection] = Connection(
                self._loop, stream, ring_bytes=request.ring_bytes, is_for_group=caller.uid not in (0, os.geteuid()),
                prefix=self._prefix, on_end=on_end,
            )  # fmt: skip
        except ConnectionError:
            on_end(Ended())
        except OSError as error:
            on_end(Ended(f"cannot create its buffers in {SHARED_MEMORY}: {error.strerror}"))

    def _transmit(self, operation: str, connection: Connection, request: Transmit) -> None:
        def on_encoded(chunks: object) -> None:
            if connection.is_open and isinstance(chunks, list):
                connection.transmit(operation, chunks, is_event=request.is_event)
            else:
                connection.close(str(chunks))
                self._loop.finish(operation, Done())

        encode = partial(_encode, request.message, connection)
        if needs_compression(request.message, connection.max_chunk_bytes):
            self._compressor.run(encode, on_encoded)
        else:
            on_encoded(encode())


def _encode(message: Outgoing, connection: Connection) -> list[bytes] | ProtocolError:
    """Return the chunks of a message, or the error. A client that has gone while it waited gets none."""
    try:
        return chunks_of(message, connection.max_chunk_bytes) if connection.is_open else []
    except ProtocolError as error:
        return error
