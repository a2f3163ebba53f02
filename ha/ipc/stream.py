# SPDX-License-Identifier: GPL-2.0-or-later
"""A unix stream socket that carries whole messages and never blocks: what cannot be sent at once is queued.

Used by the workers' switchboard (ha.shell) and by the root pair's doors (ha.apphbd), which are below it.
"""

from __future__ import annotations

import os
import socket
from abc import ABC, abstractmethod
from collections import deque
from collections.abc import Callable
from itertools import islice
from typing import Protocol

from ha.ipc import codec
from ha.ipc.frames import FrameError, FrameReader, frame
from ha.ipc.limits import MAX_FRAME_BYTES, MAX_HELLO_BYTES, READ_BYTES
from ha.machine import Message

MAX_GATHERED = 256
"""Frames that one call sends; the kernel takes 1024 (IOV_MAX)."""

_inbox = memoryview(bytearray(READ_BYTES))
"""What one read takes, until it is cut into frames: a fresh buffer of this size for each is a mapping and three calls
of the kernel, more than the rest of a small message costs. One thread of a process reads streams."""


class Watcher(Protocol):
    """The loop that waits for descriptors."""

    def watch(self, fd: int, on_readable: Callable[[], None], /) -> None: ...
    def watch_writable(self, fd: int, on_writable: Callable[[], None] | None, /) -> None: ...
    def unwatch(self, fd: int, /) -> None: ...


class MessageStream(ABC):
    """One connection. `limit` bounds a frame from the peer, `max_queued` the bytes that wait for it."""

    def __init__(self, watcher: Watcher, stream: socket.socket, *, limit: int, max_queued: int) -> None:
        self.stream = stream
        self.reader = FrameReader(limit)
        self.max_queued = max_queued
        self.closed = False
        self._watcher = watcher
        self._out: deque[memoryview] = deque()
        self._out_bytes = 0
        self._gathering: list[MessageStream] | None = None
        watcher.watch(stream.fileno(), self._readable)

    @abstractmethod
    def arrived(self, message: Message) -> None:
        """A whole, valid message came."""

    @abstractmethod
    def gone(self, reason: str) -> None:
        """The connection has closed; `reason` is empty when the peer hung up."""

    @abstractmethod
    def misspoke(self, text: str) -> None:
        """The peer sent what is no message of ours; the connection closes right after."""

    def send(self, message: Message) -> None:
        body = codec.encode(message)
        if len(body) > MAX_FRAME_BYTES:
            self.close(f"a message of {len(body)} bytes exceeds the limit of {MAX_FRAME_BYTES}")
            return
        self.send_frame(frame(body, MAX_FRAME_BYTES))

    def send_frame(self, data: bytes) -> None:
        if self.closed:
            return
        if self._out_bytes + len(data) > self.max_queued:
            self.close(f"the peer is not reading; {self._out_bytes} bytes are queued")
            return
        self._out.append(memoryview(data))
        self._out_bytes += len(data)
        if len(self._out) > 1:
            return
        if self._gathering is None:
            self._writable()
        else:
            self._gathering.append(self)

    def gather(self, gathering: list[MessageStream]) -> None:
        """From now on the first frame that waits puts this stream on the list, and its owner flushes it soon: what is
        said in one breath costs one call, and wakes the peer once."""
        self._gathering = gathering

    def flush(self) -> None:
        if not self.closed:
            self._writable()

    def close(self, reason: str = "") -> None:
        if self.closed:
            return
        self.closed = True
        self._watcher.unwatch(self.stream.fileno())
        self.stream.close()
        self._out.clear()
        # A timer may hold this object for a while yet: what it had read must not stay with it.
        self.reader = FrameReader(0)
        self.gone(reason)

    def _writable(self) -> None:
        try:
            while self._out:
                if len(self._out) == 1:
                    sent = self.stream.send(self._out[0], socket.MSG_NOSIGNAL)
                else:
                    sent = self.stream.sendmsg(islice(self._out, MAX_GATHERED), (), socket.MSG_NOSIGNAL)
                self._out_bytes -= sent
                while self._out and sent >= len(self._out[0]):
                    sent -= len(self._out.popleft())
                if sent:
                    self._out[0] = self._out[0][sent:]
        except BlockingIOError:
            self._watcher.watch_writable(self.stream.fileno(), self._writable)
            return
        except OSError as error:
            self.close(os.strerror(error.errno or 0))
            return
        self._watcher.watch_writable(self.stream.fileno(), None)

    def _readable(self) -> None:
        try:
            # Whoever may say no more than a hello is read no further.
            size = self.stream.recv_into(_inbox, min(READ_BYTES, max(self.reader.limit, MAX_HELLO_BYTES)))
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
            self.misspoke(str(error))
            self.close()
