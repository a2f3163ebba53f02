# SPDX-License-Identifier: GPL-2.0-or-later
"""Converting between fields and authenticated packets: `pack` for sending, `unpack` for receiving."""

from __future__ import annotations

import bz2
import zlib
from functools import lru_cache
from typing import Literal, TypeAlias

from msgspec import Struct

from ha.heartbeat.model.authkeys import AuthKeys
from ha.heartbeat.model.wire import classic, netstring
from ha.heartbeat.model.wire.fields import (
    MAX_PACKET_BYTES,
    MAX_UNCOMPRESSED_BYTES,
    BadSignature,
    Compressed,
    Fields,
    Value,
    WireError,
)
from ha.heartbeat.model.wire.sealed import START as SEALED
from ha.heartbeat.model.wire.sealed import Nonces, seal, unseal

Framing: TypeAlias = Literal["netstring", "classic"]
FRAMINGS: tuple[Framing, ...] = ("netstring", "classic")

Algorithm: TypeAlias = Literal["zlib", "bz2"]

ALGORITHM = "_compression_algorithm"
RECENT, MAX_RECENT_BYTES = 256, 2048
"""The number and largest size of cached packets. The same packet arrives once per medium, and per simulated node."""

PAYLOAD = "_compressed_payload"  # traditional compression: the whole message inside one field


class Compression(Struct, frozen=True):
    """The compression settings for packets that Heartbeat 3.0.6 may read.

    `whole` is ha.cf's traditional_compression.
    """

    algorithm: Algorithm = "zlib"
    threshold_bytes: int = 2 * 1024
    whole: bool = False


def pack(
    fields: Fields,
    keys: AuthKeys,
    framing: Framing = "netstring",
    nonces: Nonces | None = None,
    compact: bool = False,
) -> bytes:
    """Return the fields as a signed packet, or as an encrypted one if the signing key encrypts.

    Encryption needs the sender's `nonces`, and uses the compact format with `compact`. Raises WireError if the packet
    exceeds MAX_PACKET_BYTES.
    """
    key = keys.signing_key()
    if key.encrypts:
        assert nonces is not None, "encryption without nonces"
        return seal(fields, key, nonces, compact)
    if framing == "netstring" or not classic.fits(fields):
        signed = netstring.encode(fields)
        trailer = keys.sign(signed).encode()
        packet = b"%s%d:%s," % (signed, len(trailer), trailer)
    else:
        lines = classic.encode_lines(fields)
        packet = classic.frame(lines, keys.sign(lines))
    if len(packet) > MAX_PACKET_BYTES:
        raise WireError(f"packet longer than {MAX_PACKET_BYTES} bytes")
    return packet


def unpack(packet: bytes, keys: AuthKeys) -> Fields:
    """Authenticate a packet in any framing and return its fields. Nothing is decoded before it is authenticated.

    Raises BadSignature if authentication fails, and WireError if the packet is malformed.
    """
    return _recent(packet, keys) if len(packet) <= MAX_RECENT_BYTES else _unpack(packet, keys)


def _unpack(packet: bytes, keys: AuthKeys) -> Fields:
    if packet.startswith(SEALED):
        return _open_compressed(unseal(packet, keys))
    is_netstring = packet.startswith(netstring.START)
    signed, signature = netstring.split(packet) if is_netstring else classic.split(packet)
    if not keys.verify(signed, signature):
        raise BadSignature("authentication failed: check that authkeys is the same on all nodes")
    if not is_netstring:
        return _open_compressed(classic.decode_lines(signed))
    fields, end = netstring.decode(signed)
    if end != len(signed):
        raise WireError("a message that ends before its signature begins")
    return _open_compressed(fields)


_recent = lru_cache(RECENT)(_unpack)


def encode_unsigned(fields: Fields, framing: Framing = "netstring") -> bytes:
    """Encode a message for a local API connection, which needs no signature. Raises WireError if it is too large."""
    in_lines = framing == "classic" and classic.fits(fields)
    data = classic.frame(classic.encode_lines(fields), "") if in_lines else netstring.encode(fields)
    if len(data) > MAX_PACKET_BYTES:
        raise WireError(f"message longer than {MAX_PACKET_BYTES} bytes")
    return data


def decode_unsigned(data: bytes) -> tuple[Fields, Framing]:
    """Return the fields of an unsigned message, and its framing for use in the reply. Raises WireError."""
    if data.startswith(netstring.START):
        # Some senders end a local message with a NUL.
        fields, end = netstring.decode(data)
        if data[end:].strip(b"\0"):
            raise WireError("bytes after the message")
        return fields, "netstring"
    signed, _ = classic.split(data)
    return classic.decode_lines(signed), "classic"


def decode_delivered(data: bytes) -> Fields:
    """Decode a message that heartbeat has sent to an API client. Raises WireError.

    Heartbeat 3.0.6 forwards a packet that was compressed as a whole unchanged, including its signature.
    """
    if data.startswith(netstring.START) and not data.rstrip(b"\0").endswith(netstring.END):
        data, _ = netstring.split(data)
    return _open_compressed(decode_unsigned(data)[0])


def compress(fields: Fields, compression: Compression) -> Fields:
    """Compress the fields as Heartbeat 3.0.6 does: the whole message, or each nested one, if over the threshold."""
    if compression.whole:
        body = netstring.encode(fields)
        if len(body) <= compression.threshold_bytes:
            return fields
        return Fields([(ALGORITHM, compression.algorithm), (PAYLOAD, _compress(body, compression.algorithm))])
    items: list[tuple[str, Value]] = []
    for name, value in fields.items:
        body = netstring.encode(value) if isinstance(value, Fields) else b""
        large = len(body) > compression.threshold_bytes
        items.append((name, Compressed(_compress(body, compression.algorithm)) if large else value))
    if any(isinstance(value, Compressed) for _, value in items):
        return Fields([*items, (ALGORITHM, compression.algorithm)])
    return fields


def _compress(data: bytes, algorithm: Algorithm) -> bytes:
    return zlib.compress(data) if algorithm == "zlib" else bz2.compress(data)


def _open_compressed(fields: Fields) -> Fields:
    """Return the fields decompressed, whether the whole message or single nested messages were compressed."""
    if ALGORITHM not in fields:
        return fields
    algorithm = fields.text(ALGORITHM)
    if PAYLOAD in fields:
        return _decode_opened(_decompress(fields.binary(PAYLOAD), algorithm))
    return Fields(
        (name, _decode_opened(_decompress(value.data, algorithm)) if isinstance(value, Compressed) else value)
        for name, value in fields.items
    )


def _decode_opened(data: bytes) -> Fields:
    if len(data) > MAX_PACKET_BYTES:
        raise WireError(f"a compressed message of more than {MAX_PACKET_BYTES} bytes")
    return decode_unsigned(data)[0]


def _decompress(data: bytes, algorithm: str) -> bytes:
    try:
        if algorithm == "zlib":
            return zlib.decompressobj().decompress(data, MAX_UNCOMPRESSED_BYTES)
        if algorithm == "bz2":
            return bz2.BZ2Decompressor().decompress(data, MAX_UNCOMPRESSED_BYTES)
    except (zlib.error, OSError, EOFError, ValueError) as error:
        raise WireError("invalid compressed data") from error
    raise WireError("an unknown compression")
