# SPDX-License-Identifier: GPL-2.0-or-later
"""The body of a batch frame: consecutive messages of one module, or parts of them, that travel together.

A packet costs far more CPU time than the bytes in it, so messages share packets, and are compressed if that saves some.

    one byte: 0 for plain or 1 for zlib, then a MessagePack array of parts

Only a peer whose hello has the field `batches` is sent any.
"""

from __future__ import annotations

import zlib
from functools import lru_cache
from typing import Annotated

import msgspec

from ha.heartbeat.model.stream import is_module_name
from ha.heartbeat.model.wire import WireError

MAX_DATA_BYTES = 64 * 1024  # of all parts together; compressing them takes 2 ms at worst
MAX_PARTS = 256
MAX_ENCODED_BYTES = MAX_DATA_BYTES + MAX_PARTS * 64  # a part's name and framing take less than 64 bytes

RECENT = 8  # compressed batches that are cached, because the same one usually goes to every peer

PLAIN, ZLIB = b"\0", b"\1"


class Part(msgspec.Struct, frozen=True, array_like=True, gc=False):
    to_module: str
    data: bytes
    is_last: bool
    """False if the message continues in the module's next part."""


_encoder = msgspec.msgpack.Encoder()
_decoder = msgspec.msgpack.Decoder(Annotated[list[Part], msgspec.Meta(max_length=MAX_PARTS)])


def encode(parts: list[Part], compress_above_bytes: int) -> bytes:
    """Return the body of a batch, compressed if it exceeds `compress_above_bytes` and that makes it shorter."""
    plain = _encoder.encode(parts)
    assert len(plain) <= MAX_ENCODED_BYTES
    if len(PLAIN) + len(plain) > compress_above_bytes:
        compressed = _compress(plain)
        if len(compressed) < len(plain):
            return ZLIB + compressed
    return PLAIN + plain


@lru_cache(RECENT)
def _compress(plain: bytes) -> bytes:
    return zlib.compress(plain, zlib.Z_BEST_SPEED)


def decode(body: bytes) -> list[Part]:
    """Return the parts of a batch. Raises WireError if it is malformed or exceeds the limits."""
    method, data = body[:1], body[1:]
    if method not in (PLAIN, ZLIB):
        raise WireError("invalid batch: unknown compression")
    try:
        parts: list[Part] = _decoder.decode(_decompress(data) if method == ZLIB else data)
    except (zlib.error, msgspec.DecodeError, UnicodeDecodeError, RecursionError) as error:
        raise WireError(f"invalid batch: {error}") from error
    if not all(is_module_name(part.to_module) for part in parts):
        raise WireError("invalid module name in a batch")
    return parts


def _decompress(data: bytes) -> bytes:
    stream = zlib.decompressobj()
    plain = stream.decompress(data, MAX_ENCODED_BYTES)
    if not stream.eof:
        raise WireError(f"invalid batch: it is truncated, or expands to more than {MAX_ENCODED_BYTES} bytes")
    return plain
