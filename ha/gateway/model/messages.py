# SPDX-License-Identifier: GPL-2.0-or-later
"""The messages of Pacemaker's local IPC: a header of 40 bytes, and XML that ends with NUL.

There are two dialects, which differ in the header and in how they carry a large message. Both call themselves version
1, at different offsets. The client always sends first, so its first header decides.

gatewayd needs no large request, because it refuses changes of the CIB. Of such a request only the root element is read,
which is enough to answer it. So neither decompressing nor parsing can take much time or memory.

Source: Pacemaker 2.1.5 and 3.0.1 (lib/common/crmcommon_private.h, ipc_client.c and ipc_server.c).
"""

from __future__ import annotations

import bz2
import struct
from enum import Enum

from lxml import etree
from msgspec import Struct

from ha.cib.language.parse import parse
from ha.cib.language.refusal import Refusal
from ha.lib.escaping import printable

MAX_REQUEST_BYTES = 32 * 1024
HEADER_BYTES = 40
PART_BYTES = 128 * 1024
"""The largest chunk that a client of the dialect PARTS can receive."""

_COMPRESSING_HEADER = struct.Struct("=i4xi12xIIIB3x")
"""Id, size of the chunk, size of the text, size of the compressed text or 0, flags, version."""
_PARTS_HEADER = struct.Struct("=i4xi12xIIBxH4x")
"""Id, size of the chunk, size of the text, flags, version, number of the part."""
_VERSION = 1
_IS_COMPRESSED, _IS_PART, _IS_LAST_PART = 0x1, 1 << 19, 1 << 20


class ProtocolError(Exception):
    """A client has sent something invalid, or a message cannot be sent to it. The connection must end."""


class Dialect(Enum):
    COMPRESSING = "Pacemaker up to 3.0.0"
    PARTS = "Pacemaker since 3.0.1"


class Request(Struct, frozen=True):
    dialect: Dialect
    message_id: int
    flags: int
    element: etree._Element
    size: int


class Outgoing(Struct, frozen=True):
    """A response or an event. `text` is its XML."""

    dialect: Dialect
    message_id: int
    text: bytes


class RequestReader:
    """Turns the chunks of one client into its requests."""

    def __init__(self) -> None:
        self._begun: tuple[int, bytes] | None = None
        """The id and the start of a request whose last part has not arrived."""

    def take(self, chunk: bytes) -> Request | None:
        """Return the request that this chunk completes, or None. Raises ProtocolError."""
        if len(chunk) <= HEADER_BYTES:
            raise ProtocolError(f"invalid message of {len(chunk)} bytes: expected a header and XML")
        body = chunk[HEADER_BYTES:]
        message_id, _, size, compressed_size, flags, version = _COMPRESSING_HEADER.unpack_from(chunk)
        if version == _VERSION:
            _check_size(compressed_size or size, body)
            text = _decompressed_start(body) if compressed_size else body
            return Request(Dialect.COMPRESSING, message_id, flags, _element_of(text), len(text))
        message_id, _, size, flags, part_version, part = _PARTS_HEADER.unpack_from(chunk)
        if version or part_version != _VERSION:
            raise ProtocolError(f"invalid version {version or part_version} of a message: expected {_VERSION}")
        _check_size(size, body)
        begun, self._begun = self._begun, None
        if (part == 0) != (begun is None) or (begun is not None and begun[0] != message_id):
            raise ProtocolError(f"part {part} of message {message_id} is out of order")
        text = body if begun is None else begun[1]
        if flags & _IS_PART and not flags & _IS_LAST_PART:
            self._begun = (message_id, text[: MAX_REQUEST_BYTES + 1])
            return None
        return Request(Dialect.PARTS, message_id, flags, _element_of(text), len(text))


def _check_size(announced: int, body: bytes) -> None:
    if announced != len(body):
        raise ProtocolError(f"a message has {len(body)} bytes, but its header announces {announced}")


def _decompressed_start(body: bytes) -> bytes:
    try:
        return bz2.BZ2Decompressor().decompress(body, MAX_REQUEST_BYTES + 1)
    except OSError as error:
        raise ProtocolError(f"cannot decompress a message: {error}") from error


def _element_of(text: bytes) -> etree._Element:
    if len(text) > MAX_REQUEST_BYTES:
        start_tag, end, _ = text[:MAX_REQUEST_BYTES].partition(b">")
        if not end:
            raise ProtocolError(f"a request's first tag exceeds the limit of {MAX_REQUEST_BYTES} bytes")
        text = start_tag + b"/>"
    try:
        return parse(text.removesuffix(b"\0").decode("utf-8", "replace"), is_own=True, comments=False)
    except Refusal as refusal:
        raise ProtocolError(f"invalid request: {printable(refusal.rule)[:200]}") from refusal


def needs_compression(message: Outgoing, max_chunk_bytes: int) -> bool:
    return message.dialect is Dialect.COMPRESSING and HEADER_BYTES + len(message.text) >= max_chunk_bytes


def chunks_of(message: Outgoing, max_chunk_bytes: int) -> list[bytes]:
    """Return the chunks that carry a message. It is slow if `needs_compression`. Raises ProtocolError."""
    if message.dialect is Dialect.PARTS:
        return _parts_of(message)
    body = text = message.text + b"\0"
    compressed_size = flags = 0
    if needs_compression(message, max_chunk_bytes):
        body = _compressed(text, max_chunk_bytes - HEADER_BYTES)
        compressed_size, flags = len(body), _IS_COMPRESSED
    size = HEADER_BYTES + len(body)
    if size > max_chunk_bytes:
        raise ProtocolError(
            f"a reply has {size} bytes after compression; the limit for {message.dialect.value} is {max_chunk_bytes}"
        )
    return [_COMPRESSING_HEADER.pack(message.message_id, size, len(text), compressed_size, flags, _VERSION) + body]


def _compressed(text: bytes, room: int) -> bytes:
    """Prefer bzip2's smallest blocks, whose time grows only linearly. Its largest ones make the result smaller."""
    body = bz2.compress(text, compresslevel=1)
    return body if len(body) <= room else bz2.compress(text, compresslevel=9)


def _parts_of(message: Outgoing) -> list[bytes]:
    room = PART_BYTES - HEADER_BYTES - 1
    starts = range(0, len(message.text), room)
    chunks = []
    for part, start in enumerate(starts):
        body = message.text[start : start + room] + b"\0"
        flags = 0 if len(starts) == 1 else _IS_PART | (_IS_LAST_PART if start == starts[-1] else 0)
        header = _PARTS_HEADER.pack(message.message_id, HEADER_BYTES + len(body), len(body), flags, _VERSION, part)
        chunks.append(header + body)
    return chunks
