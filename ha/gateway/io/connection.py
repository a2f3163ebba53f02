# SPDX-License-Identifier: GPL-2.0-or-later
"""An admitted client: its socket, and its rings for requests, responses and events.

Each request and each event is announced by one byte on the socket. Nothing announces free room in a ring, so a write
that does not fit is retried by a timer.

gatewayd cannot give the files to the client's user, so they are open to the group haclient. Its other members cannot
find them: the names are random, the folder cannot be listed, and both are removed when the first request arrives.
"""

from __future__ import annotations

import contextlib
import os
import secrets
import shutil
import socket
import tempfile
from collections import deque
from collections.abc import Callable

from ha.gateway.io.handshakes import response
from ha.gateway.io.ring import RESERVE_BYTES, Ring
from ha.gateway.model.connections import Chunk, Done, Ended
from ha.gateway.model.messages import HEADER_BYTES, ProtocolError
from ha.shell.loop import Loop

SHARED_MEMORY = "/dev/shm"
MAX_RETRY_MS = 100


class Connection:
    """Completes the handshake, or raises OSError. `on_end` is called once, when the connection has ended."""

    def __init__(
        self, loop: Loop, stream: socket.socket, *, ring_bytes: int, is_for_group: bool, prefix: str,
        on_end: Callable[[Ended], None],
    ) -> None:  # fmt: skip
        self._loop, self._stream, self._on_end = loop, stream, on_end
        self.max_chunk_bytes = ring_bytes - RESERVE_BYTES
        self.is_open = True
        self._unread = 0
        self._receiving = self._sending = ""
        """The pending operations."""
        self._unsent: deque[bytes] = deque()
        self._is_event = False
        self._unannounced = 0
        with contextlib.ExitStack() as stack:
            stack.callback(stream.close)
            self._folder = tempfile.mkdtemp(prefix=prefix, dir=SHARED_MEMORY)
            stack.callback(self._remove_files)
            names = [f"{self._folder}/{secrets.token_hex(16)}" for _ in range(3)]
            self._requests, self._responses, self._events = (
                stack.enter_context(contextlib.closing(Ring(name, ring_bytes, 0o660 if is_for_group else 0o600)))
                for name in names
            )
            os.chmod(self._folder, 0o710)
            stream.sendall(response(0, self.max_chunk_bytes, names))
            self._resources = stack.pop_all()
        loop.watch(stream.fileno(), self._on_readable)

    def close(self, fault: str = "") -> None:
        if not self.is_open:
            return
        self.is_open = False
        self._loop.unwatch(self._stream.fileno())
        self._resources.close()
        self._on_end(Ended(fault))
        for operation in filter(None, (self._receiving, self._sending)):
            self._loop.finish(operation, Done())

    def _remove_files(self) -> None:
        if self._folder:
            shutil.rmtree(self._folder, ignore_errors=True)
            self._folder = ""

    def receive(self, operation: str) -> None:
        """Finish the operation with the next chunk, but not in this turn of the loop, so that others get theirs."""
        self._receiving = operation
        if self._unread:
            self._loop.call_at(self._loop.now() + 1, self._deliver)

    def _on_readable(self) -> None:
        try:
            announced = len(self._stream.recv(4096))
        except BlockingIOError:
            return
        except OSError:
            announced = 0
        self._unread += announced
        if not announced:
            self.close()
        elif self._unread > self.max_chunk_bytes // HEADER_BYTES:
            self.close("it has announced more requests than its buffer can hold")
        else:
            self._remove_files()
            self._deliver()

    def _deliver(self) -> None:
        if not (self.is_open and self._receiving and self._unread):
            return
        try:
            chunk = self._requests.read()
        except (ProtocolError, OSError) as error:
            self.close(str(error))
            return
        self._unread -= 1
        operation, self._receiving = self._receiving, ""
        self._loop.finish(operation, Chunk(chunk))

    def transmit(self, operation: str, chunks: list[bytes], *, is_event: bool) -> None:
        assert not self._sending, "a connection sends one message at a time"
        self._sending, self._is_event = operation, is_event
        self._unsent.extend(chunks)
        self._flush(1)

    def _flush(self, retry_ms: int) -> None:
        if not self.is_open:
            return
        ring = self._events if self._is_event else self._responses
        try:
            while self._unsent and ring.write(self._unsent[0]):
                self._unsent.popleft()
                self._unannounced += self._is_event
                retry_ms = 1
            if self._unannounced:
                with contextlib.suppress(BlockingIOError):
                    self._unannounced -= self._stream.send(bytes(self._unannounced))
        except ConnectionError:
            self.close()
        except (ProtocolError, OSError) as error:
            self.close(str(error))
        else:
            if self._unsent or self._unannounced:
                self._loop.call_at(self._loop.now() + retry_ms, lambda: self._flush(min(2 * retry_ms, MAX_RETRY_MS)))
            else:
                operation, self._sending = self._sending, ""
                self._loop.finish(operation, Done())
