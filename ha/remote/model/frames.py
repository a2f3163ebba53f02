# SPDX-License-Identifier: GPL-2.0-or-later
"""The frames of Pacemaker Remote: a header of 40 bytes in the sender's byte order, then XML that ends in a zero byte.

The payload may be compressed with bzip2. Source: lib/common/remote.c of Pacemaker 2.1.5.
"""

from __future__ import annotations

import bz2
import struct
from collections.abc import Iterator
from typing import NamedTuple

MAGIC = 0xBADADBBD
VERSION = 1
MAX_FRAME_BYTES = 8 * 1024 * 1024
"""The largest frame that a remote node may send, before and after decompression."""
MAX_COMPRESSION_RATIO = 100
"""Keeps a stream of tiny frames from occupying the worker. A CIB shrinks to about a thirtieth."""

_LITTLE, _BIG = struct.Struct("<IIQQIIII"), struct.Struct(">IIQQIIII")
_LAYOUTS = {MAGIC.to_bytes(4, "little"): _LITTLE, MAGIC.to_bytes(4, "big"): _BIG}
HEADER_BYTES = _LITTLE.size


class ProtocolError(ValueError):
    """The peer has violated the protocol. The message names the violation and its likely cause."""


class _Header(NamedTuple):
    magic: int
    version: int
    counter: int
    flags: int
    total: int
    offset: int
    compressed: int
    plain: int


def encode(payload: bytes, counter: int) -> tuple[bytes, bytes]:
    """Return the header and the body of a frame.

    Each must begin a TLS record of its own. Otherwise pacemaker-remoted reads the header, and then waits on its socket
    while the body lies in its TLS library.
    """
    size = len(payload) + 1
    return _LITTLE.pack(MAGIC, VERSION, counter, 0, HEADER_BYTES + size, HEADER_BYTES, 0, size), payload + b"\0"


class Decoder:
    """Splits the byte stream of one connection into payloads. It is unusable after a ProtocolError."""

    def __init__(self, limit: int = MAX_FRAME_BYTES) -> None:
        self._limit = limit
        self._buffer = bytearray()

    def feed(self, data: bytes) -> Iterator[bytes]:
        """Add data, and return an iterator over the complete payloads, without their zero bytes.

        The iterator raises ProtocolError as soon as a header shows a fault.
        """
        self._buffer += data
        return iter(self._take_payload, None)

    def _take_payload(self) -> bytes | None:
        header = self._read_header()
        if header is None or len(self._buffer) < header.total:
            return None
        body = bytes(self._buffer[header.offset : header.total])
        del self._buffer[: header.total]
        if header.compressed:
            body = _decompress(body, header.plain)
        if not body.endswith(b"\0"):
            raise ProtocolError("invalid frame: its payload does not end in a zero byte")
        return body[:-1]

    def _read_header(self) -> _Header | None:
        if len(self._buffer) < 4:
            return None
        layout = _LAYOUTS.get(bytes(self._buffer[:4]))
        if layout is None:
            raise ProtocolError(
                f"received {bytes(self._buffer[:16])!r} instead of a Pacemaker Remote frame: "
                "check that the port belongs to pacemaker-remoted"
            )
        if len(self._buffer) < HEADER_BYTES:
            return None
        header = _Header(*layout.unpack_from(self._buffer))
        if (size := max(header.total, header.plain)) > self._limit:
            raise ProtocolError(f"a frame of {size} bytes exceeds the limit of {self._limit}")
        stored = header.compressed or header.plain
        if header.offset < HEADER_BYTES or header.plain == 0 or header.offset + stored != header.total:
            raise ProtocolError(
                f"invalid frame of version {header.version}: its size {header.total} does not match "
                f"a payload of {stored} bytes at offset {header.offset}"
            )
        if header.plain > stored * MAX_COMPRESSION_RATIO:
            raise ProtocolError(f"a frame exceeds the limit of {MAX_COMPRESSION_RATIO} for its compression ratio")
        return header


def _decompress(body: bytes, size: int) -> bytes:
    decompressor = bz2.BZ2Decompressor()
    try:
        plain = decompressor.decompress(body, size + 1)
    except OSError as error:
        raise ProtocolError(f"invalid frame: its payload is not valid bzip2 ({error})") from error
    if len(plain) != size or not decompressor.eof:
        raise ProtocolError(f"invalid frame: its payload does not decompress to the announced {size} bytes")
    return plain
