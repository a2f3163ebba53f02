# SPDX-License-Identifier: GPL-2.0-or-later
"""The format of what is multicast through corosync: pieces, which carry chunks of messages.

    piece   version (1 byte), serial (4), and any number of chunks
    chunk   recipient's node id or 0, message number, message length, offset, chunk length (4 bytes each), data

Numbers are big-endian. Short messages share a piece, and long ones are interleaved. A chunk with a message length of 0
cancels its message. The serials of a process are consecutive, so a receiver notices lost pieces.
"""

from __future__ import annotations

import struct
from collections.abc import Iterable
from typing import NamedTuple

VERSION = 1
EVERYONE = 0
"""The recipient that stands for all members. corosync gives no node this id."""
SERIALS = 1 << 32
"""Serials and message numbers wrap around at this value."""
MAX_MESSAGE_BYTES = 80 * 1024 * 1024
MAX_PARTIAL_BYTES = 256 * 1024 * 1024
"""The limit for the received parts of incomplete messages, of all senders together."""
MAX_PARTIAL_MESSAGES = 1024
"""The limit for the incomplete messages of one sender."""

PIECE_HEADER = struct.Struct("!BI")
CHUNK_HEADER = struct.Struct("!IIIII")


class PieceError(ValueError):
    """A piece is malformed, or exceeds a limit."""


class Chunk(NamedTuple):
    to: int
    number: int
    total: int
    offset: int
    data: bytes


def encode_piece(serial: int, chunks: Iterable[Chunk]) -> bytes:
    parts = [PIECE_HEADER.pack(VERSION, serial)]
    for to, number, total, offset, data in chunks:
        parts += CHUNK_HEADER.pack(to, number, total, offset, len(data)), data
    return b"".join(parts)


def decode_piece(piece: bytes) -> tuple[int, list[Chunk]]:
    """Return the serial and the chunks of a piece. Raises PieceError."""
    if len(piece) < PIECE_HEADER.size:
        raise PieceError(f"{len(piece)} bytes are too few for a header")
    version, serial = PIECE_HEADER.unpack_from(piece)
    if version != VERSION:
        raise PieceError(f"unknown format version {version}: expected {VERSION}")
    chunks, position = [], PIECE_HEADER.size
    while position < len(piece):
        start = position + CHUNK_HEADER.size
        if start > len(piece):
            raise PieceError("a chunk's header is truncated")
        to, number, total, offset, length = CHUNK_HEADER.unpack_from(piece, position)
        position = start + length
        if position > len(piece) or offset + length > total:
            raise PieceError("a chunk is longer than its piece or its message")
        if total > MAX_MESSAGE_BYTES:
            raise PieceError(f"a message of {total} bytes exceeds the limit of {MAX_MESSAGE_BYTES}")
        chunks.append(Chunk(to, number, total, offset, piece[start:position]))
    return serial, chunks


class Reassembly:
    """The incomplete messages of one sender."""

    def __init__(self) -> None:
        self.size = 0
        self._partial: dict[int, tuple[int, bytearray]] = {}
        """The length and the received part of each message, by its number."""

    def add(self, chunk: Chunk, room: int) -> bytes | None:
        """Return the message that `chunk` completes, if any. Raises PieceError if it needs more than `room` bytes.

        A message that began before this process could receive it is skipped.
        """
        total, received = self._partial.pop(chunk.number, (chunk.total, bytearray()))
        self.size -= len(received)
        if not chunk.total or (chunk.offset and not received):
            return None
        if (chunk.total, chunk.offset) != (total, len(received)):
            raise PieceError("a chunk does not continue its message")
        if len(chunk.data) == total:
            return chunk.data
        received += chunk.data
        if len(received) == total:
            return bytes(received)
        if len(chunk.data) > room or len(self._partial) >= MAX_PARTIAL_MESSAGES:
            raise PieceError("too many incomplete messages are waiting for their remainder")
        self._partial[chunk.number] = total, received
        self.size += len(received)
        return None
