# SPDX-License-Identifier: GPL-2.0-or-later
"""Frame messages on a byte stream: a four-byte big-endian length, then that many bytes."""

from __future__ import annotations

import struct

PROTOCOL = 1
"""The protocol version in each side's first message. It increases with every incompatible change."""
HEADER = struct.Struct(">I")


class FrameError(ValueError):
    """A frame is empty or exceeds the connection's limit. The stream is unusable afterwards."""


def frame(body: bytes, limit: int) -> bytes:
    """Return `body` with its length header. Raises FrameError if it is longer than `limit`."""
    if len(body) > limit:
        raise FrameError(f"a message of {len(body)} bytes exceeds the limit of {limit}")
    assert body, "a frame cannot be empty"
    return HEADER.pack(len(body)) + body


class FrameReader:
    """Splits a byte stream into frames. The size limit is checked on the header, before the body is buffered."""

    def __init__(self, limit: int) -> None:
        self.limit = limit
        self._buffer = bytearray()

    @property
    def missing(self) -> int:
        """The number of bytes that the unfinished frame still lacks; 0 if its header has not arrived."""
        if len(self._buffer) < HEADER.size:
            return 0
        length: int = HEADER.unpack_from(self._buffer)[0]
        return HEADER.size + length - len(self._buffer)

    def feed(self, data: bytes | memoryview) -> list[bytes]:
        """Add received bytes and return the frames that they complete, in order. Raises FrameError."""
        self._buffer += data
        frames: list[bytes] = []
        start = 0
        while len(self._buffer) - start >= HEADER.size:
            (length,) = HEADER.unpack_from(self._buffer, start)
            if length > self.limit:
                raise FrameError(f"a frame of {length} bytes exceeds the limit of {self.limit}")
            if length == 0:
                raise FrameError("an empty frame")
            end = start + HEADER.size + length
            if len(self._buffer) < end:
                break
            frames.append(bytes(memoryview(self._buffer)[start + HEADER.size : end]))
            start = end
        if start:
            del self._buffer[:start]
        assert len(self._buffer) <= self.limit + HEADER.size + max(len(data), 1)
        return frames
