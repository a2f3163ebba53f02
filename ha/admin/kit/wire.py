# SPDX-License-Identifier: GPL-2.0-or-later
"""The messages between a command and its process on a node, and the pair of pipes that carries them.

A message is a line of JSON after MARK. Other lines are skipped, because a login script may print at any time.
"""

from __future__ import annotations

import os
import select
import time
from typing import Generic, TypeAlias, TypeVar

import msgspec

T = TypeVar("T")
MARK = b"ha-connection "
CHUNK_BYTES = 1 << 16
MAX_SKIPPED_BYTES = 1 << 16
MAX_POLL_S = 3600
"""poll(2) cannot wait for as long as an operator's --timeout may be."""


class Ping(msgspec.Struct, frozen=True, tag=True):
    """The answer is Ready."""


class Serve(msgspec.Struct, frozen=True, tag=True):
    """Pass a request to a server of `ha.admin.SERVERS`. The answers are an Output with its Reply, and Ended."""

    server: str
    request: msgspec.Raw


class Run(msgspec.Struct, frozen=True, tag=True):
    """Run a program with `data` as its input. The answers are any number of Output, and Ended."""

    command: tuple[str, ...]
    data: bytes


class Ready(msgspec.Struct, frozen=True, tag=True):
    """The node waits for a call."""


class Output(msgspec.Struct, frozen=True, tag=True):
    data: bytes
    is_stderr: bool = False


class Ended(msgspec.Struct, frozen=True, tag=True):
    code: int


Call: TypeAlias = Ping | Serve | Run
Answer: TypeAlias = Ready | Output | Ended


def encode(message: Call | Answer) -> bytes:
    return b"\n" + MARK + msgspec.json.encode(message) + b"\n"


class Wire(Generic[T]):
    """One end of a connection, which receives messages of the type `kind`.

    Deadlines are by the monotonic clock. The methods raise TimeoutError, and EOFError if the other end has closed.
    """

    def __init__(self, incoming: int, outgoing: int, kind: object) -> None:
        self.incoming, self._outgoing = incoming, outgoing
        self._decoder: msgspec.json.Decoder[T] = msgspec.json.Decoder(kind)
        self._buffer = bytearray()
        self._skipped = b""

    def write(self, data: bytes, deadline: float) -> None:
        """Send the data. The deadline holds only if the outgoing pipe is non-blocking."""
        rest = memoryview(data)
        while rest:
            _await_event(self._outgoing, select.POLLOUT, deadline)
            try:
                rest = rest[os.write(self._outgoing, rest) :]
            except ConnectionError as error:
                raise EOFError from error

    def receive(self, deadline: float) -> T:
        """Return the next message. Raises msgspec.MsgspecError if it is invalid."""
        while not (line := self._read_line(deadline)).startswith(MARK):
            if line.strip():
                self._skipped = (self._skipped + line)[-MAX_SKIPPED_BYTES:]
        return self._decoder.decode(line[len(MARK) :])

    def skipped(self) -> bytes:
        """Return the text that has arrived besides messages. A partial message is left out, as it may have a key."""
        return self._skipped + self._buffer.partition(MARK)[0]

    def _read_line(self, deadline: float) -> bytes:
        searched = 0
        while (end := self._buffer.find(b"\n", searched)) < 0:
            searched = len(self._buffer)
            _await_event(self.incoming, select.POLLIN, deadline)
            if not (data := os.read(self.incoming, CHUNK_BYTES)):
                raise EOFError
            self._buffer += data
        line = bytes(self._buffer[: end + 1])
        del self._buffer[: end + 1]
        return line


def _await_event(descriptor: int, event: int, deadline: float) -> None:
    poller = select.poll()
    poller.register(descriptor, event)
    while (left_s := deadline - time.monotonic()) > 0:
        if poller.poll(min(left_s, MAX_POLL_S) * 1000):
            return
    raise TimeoutError
