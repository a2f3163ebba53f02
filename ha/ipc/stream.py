# SPDX-License-Identifier: GPL-2.0-or-later
"""A non-blocking unix stream socket that carries whole messages, and queues what it cannot send at once.

The workers (ha.shell) and the supervisors rmd and apphbd both use it.
"""

from __future__ import annotations

import os
import socket
from abc import ABC, abstractmethod
from collections.abc import Callable
from typing import Protocol

from ha.ipc import codec
from ha.ipc.frames import FrameError, FrameReader, frame
from ha.ipc.limits import BATCH_BYTES, CONGESTED_BYTES, MAX_FRAME_BYTES, MAX_HELLO_BYTES, READ_BYTES
from ha.lib.machine import Message

_inbox = memoryview(bytearray(READ_BYTES))
"""The receive buffer that all streams of a process share, so only one thread may read streams.

Allocating a buffer of this size per read costs three system calls, more than handling a small message.
"""


class Watcher(Protocol):
    """The part of the event loop that a stream uses."""

    def watch(self, fd: int, on_readable: Callable[[], None], /) -> None: ...
    def watch_writable(self, fd: int, on_writable: Callable[[], None] | None, /) -> None: ...
    def unwatch(self, fd: int, /) -> None: ...


class MessageStream(ABC):
    """One connection. `limit` is the largest frame accepted from the peer; `max_queued` limits the unsent bytes."""

    def __init__(self, watcher: Watcher, stream: socket.socket, *, limit: int, max_queued: int) -> None:
        self.stream = stream
        self.reader = FrameReader(limit)
        self.max_queued = max_queued
        self.closed = False
        self.has_overflowed = False
        """The stream was closed because its unsent bytes exceeded `max_queued`."""
        self._watcher = watcher
        self._congested = False
        self._out = bytearray()
        """The unsent frames, joined, so that many small ones take no more memory than `max_queued` counts."""
        self._gathering: list[MessageStream] | None = None
        watcher.watch(stream.fileno(), self._on_readable)

    @abstractmethod
    def arrived(self, message: Message) -> None:
        """Handle a complete, valid message from the peer."""

    @abstractmethod
    def gone(self, reason: str) -> None:
        """Handle the end of the connection. `reason` is empty if the peer closed it."""

    @abstractmethod
    def on_invalid_data(self, text: str) -> None:
        """Handle invalid data from the peer. The connection is closed right afterwards."""

    def on_backlog(self, congested: bool) -> None:  # noqa: B027 (optional)
        """Handle that more than CONGESTED_BYTES are unsent, or that all of them have been sent since."""

    def send(self, message: Message) -> None:
        body = codec.encode(message)
        if len(body) > MAX_FRAME_BYTES:
            self.close(f"a message of {len(body)} bytes exceeds the limit of {MAX_FRAME_BYTES}")
            return
        self.send_frame(frame(body, MAX_FRAME_BYTES))

    def send_frame(self, data: bytes) -> None:
        if self.closed:
            return
        queued = len(self._out)
        if queued + len(data) > self.max_queued:
            self.has_overflowed = True
            self.close(f"the peer is not reading; {queued} bytes are queued")
            return
        self._out += data
        if len(self._out) > CONGESTED_BYTES and not self._congested:
            self._congested = True
            self.on_backlog(True)
        if queued:
            return
        if self._gathering is None:
            self._on_writable()
        else:
            self._gathering.append(self)

    def gather(self, gathering: list[MessageStream]) -> None:
        """Batch sends from now on: the first queued frame adds this stream to `gathering`, which the caller flushes.

        Messages sent together then cost one system call, and wake the peer once.
        """
        self._gathering = gathering

    def flush(self) -> None:
        if not self.closed:
            self._on_writable()

    def close(self, reason: str = "") -> None:
        if self.closed:
            return
        self.closed = True
        self._watcher.unwatch(self.stream.fileno())
        self.stream.close()
        self._out.clear()
        # Free the read buffer now, because a timer may keep this object alive for a while.
        self.reader = FrameReader(0)
        self.gone(reason)

    def _on_writable(self) -> None:
        try:
            while self._out:
                del self._out[: self.stream.send(self._out, socket.MSG_NOSIGNAL)]
        except BlockingIOError:
            self._watcher.watch_writable(self.stream.fileno(), self._on_writable)
            return
        except OSError as error:
            self.close(os.strerror(error.errno or 0))
            return
        self._watcher.watch_writable(self.stream.fileno(), None)
        if self._congested:
            self._congested = False
            self.on_backlog(False)

    def _on_readable(self) -> None:
        # Before the handshake, read no more than a Hello can hold.
        wanted = min(READ_BYTES, self.reader.missing + BATCH_BYTES, max(self.reader.limit, MAX_HELLO_BYTES))
        try:
            size = self.stream.recv_into(_inbox, wanted)
        except BlockingIOError:
            return
        except OSError as error:
            self.close(os.strerror(error.errno or 0))
            return
        if not size:
            self.close()
            return
        try:
            for body in self.reader.feed(_inbox[:size]):
                self.arrived(codec.decode(body))
                if self.closed:
                    return
        except (FrameError, codec.CodecError) as error:
            self.on_invalid_data(str(error))
            self.close()
