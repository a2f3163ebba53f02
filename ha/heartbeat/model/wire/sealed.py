# SPDX-License-Identifier: GPL-2.0-or-later
"""Authenticated encryption of packets (methods chacha20-poly1305 and aes-256-gcm).

    "$$$\\n"  key number, 1 byte · length of the sender's name, 1 · generation, 8 · salt, 16 · count, 8 · name
    then the encrypted fields in netstring framing, or after the byte "*" as a MessagePack array of pairs (from and to
    nodes of protocol 2, see `stream`), and the tag of 16 bytes

All before the encrypted part is authenticated with it. A nonce cannot repeat: every start of every node has a secret
of its own, HMAC-SHA256 of the cluster's key over (name, generation, salt), and the nonce is the count of packets
sealed since that start. The generation is made durable before the first packet, and grows with each start; the salt
differs even when a disk was restored from a copy.

Source: RFC 8439 (ChaCha20-Poly1305), NIST SP 800-38D (AES-GCM, 8.2.1: deterministic nonces), RFC 5869 for the idea of
deriving keys.
"""

from __future__ import annotations

import hmac
import struct
from functools import lru_cache
from typing import Annotated, Any

import msgspec

from ha.heartbeat.model.authkeys import AuthKeys, Key
from ha.heartbeat.model.wire import netstring
from ha.heartbeat.model.wire.fields import (
    MAX_FIELDS,
    MAX_PACKET_BYTES,
    BadSignature,
    Fields,
    WireError,
    decode_text,
    encode_text,
)
from ha.lib.crypto.ciphers import Cipher, invalid_tag

START = b"$$$\n"
HEADER = struct.Struct(">BBIQ16sQ")
SALT_BYTES = 16
TAG_BYTES = 16
NONCE_BYTES = 12
MAX_COUNT = 2**64 - 1
MAX_CIPHERS = 256
"""The size of the cipher cache, which exceeds the number of nodes that a cluster may have."""
COMPACT = b"*"
_encoder = msgspec.msgpack.Encoder()
_pairs = msgspec.msgpack.Decoder(Annotated[tuple[tuple[str, Any], ...], msgspec.Meta(max_length=MAX_FIELDS)])
_PURPOSE = b"ha heartbeat packets 1\0"


class Nonces(msgspec.Struct):
    """The nonce counter of one run of heartbeat, with the salt that makes that run's key unique."""

    salt: bytes
    count: int = 0

    def next(self) -> int:
        assert len(self.salt) == SALT_BYTES
        assert self.count < MAX_COUNT
        self.count += 1
        return self.count


def seal(fields: Fields, key: Key, nonces: Nonces, compact: bool = False) -> bytes:
    """Encrypt the fields into a packet, under the sender's name `src` and generation `hg`. Raises WireError if too
    long.

    `compact` selects the shorter format, which carries only strings and bytes, and which all receivers must know.
    """
    name, generation = encode_text(fields.text("src")), fields.hexadecimal("hg")
    assert name, "a packet without a sender"
    assert generation, "a packet without a generation"
    count = nonces.next()
    plain = COMPACT + _encoder.encode(fields.items) if compact else netstring.encode(fields)
    length = len(plain) + TAG_BYTES
    header = START + HEADER.pack(key.number, len(name), length, generation, nonces.salt, count) + name
    packet = header + _cipher(key, generation, nonces.salt, name).encrypt(_nonce(count), plain, header)
    assert len(packet) == len(header) + length
    if len(packet) > MAX_PACKET_BYTES:
        raise WireError(f"packet longer than {MAX_PACKET_BYTES} bytes")
    return packet


def unseal(packet: bytes, keys: AuthKeys) -> Fields:
    """Decrypt a packet and return its fields. Raises BadSignature if authentication fails, otherwise WireError."""
    if len(packet) > MAX_PACKET_BYTES:
        raise WireError(f"packet longer than {MAX_PACKET_BYTES} bytes")
    if len(packet) < len(START) + HEADER.size + TAG_BYTES:
        raise WireError("an encrypted packet that is too short")
    number, name_length, length, generation, salt, count = HEADER.unpack_from(packet, len(START))
    body = len(START) + HEADER.size + name_length
    key, name = keys.key(number), packet[len(START) + HEADER.size : body]
    if len(packet) != body + length or length < TAG_BYTES:
        raise WireError("the encrypted packet's length does not match its header")
    if key is None or not key.encrypts:
        raise BadSignature("authentication failed: check that authkeys is the same on all nodes")
    try:
        plain = _cipher(key, generation, salt, name).decrypt(_nonce(count), packet[body:], packet[:body])
    except invalid_tag() as error:
        raise BadSignature("authentication failed: check that authkeys is the same on all nodes") from error
    fields = _decode(plain)
    if fields.text("src") != decode_text(name) or fields.hexadecimal("hg") != generation:
        raise WireError("the encrypted sender or generation does not match the packet's header")
    return fields


def _decode(plain: bytes) -> Fields:
    if plain.startswith(COMPACT):
        try:
            pairs = _pairs.decode(memoryview(plain)[len(COMPACT) :])
        except (msgspec.DecodeError, UnicodeDecodeError) as error:
            raise WireError(f"invalid compact fields: {error}") from error
        for _, value in pairs:
            if type(value) is not str and type(value) is not bytes:
                raise WireError("a value that is neither a string nor binary")
        return Fields(pairs)
    fields, end = netstring.decode(plain)
    if end != len(plain):
        raise WireError("bytes after the message")
    return fields


def length(data: bytes) -> int:
    """Return the unauthenticated length of the packet that starts `data`, or 0 if its header is incomplete."""
    if len(data) < len(START) + HEADER.size:
        return 0
    _, name_length, encrypted_length, *_ = HEADER.unpack_from(data, len(START))
    return len(START) + HEADER.size + int(name_length) + int(encrypted_length)


@lru_cache(MAX_CIPHERS)
def _cipher(key: Key, generation: int, salt: bytes, name: bytes) -> Cipher:
    """Return the cipher for one run of one node. Forged headers can evict cache entries, which only costs a rebuild."""
    start = struct.pack(">BQ", key.number, generation) + salt + name
    return key.cipher(hmac.digest(key.secret, _PURPOSE + start, "sha256"))


def _nonce(count: int) -> bytes:
    return count.to_bytes(NONCE_BYTES, "big")
