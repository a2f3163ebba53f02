# SPDX-License-Identifier: GPL-2.0-or-later
"""The packets of an association, the reliable connection between two nodes.

Their types begin with NS_, so that Heartbeat 3.0.6 expects no sequence number in them.

    NS_ha_hello   the handshake, which carries no data
    NS_ha_data    a numbered chunk of a frame, with an acknowledgement
    NS_ha_ack     an acknowledgement, with the ranges that are missing

Each carries the sender's `session`, and in `attached` the receiver's session as the sender knows it, or 0.

For a peer whose status announces protocol 2 (field `ha`), data and acknowledgements are packed into one MessagePack
field, because a dozen text fields are most of a short message's cost. Older peers get separate fields.
"""

from __future__ import annotations

from functools import lru_cache
from typing import Annotated, Literal, TypeAlias, get_args

import msgspec

from ha.heartbeat.model.wire import Fields, Value, WireError

MAX_MISSING_RANGES = 64  # in one acknowledgement; later gaps are reported when these are closed
MAX_CHUNK_BYTES = 64 * 1024
MAX_MODULE_NAME_LENGTH = 32
MAX_CHUNKS_OF_FRAME = 1 << 20
MAX_SLICES = 1024  # of one chunk
LAZY_ACK_MS = 60
MAX_KNOWN_NAMES = 64  # cached validations: every chunk names two modules

HELLO, DATA, ACK = "NS_ha_hello", "NS_ha_data", "NS_ha_ack"

PACKING_PROTOCOL = 2
PACKED = "p"

FrameKind: TypeAlias = Literal["message", "up", "down", "batch", "congested"]
"""A message; a notice that a module is up or down; a `batch` of messages; or the names, separated by blanks, of all
modules that should be sent nothing for now. The last two go only to a peer whose hello has the field `batches`."""
Number: TypeAlias = Annotated[int, msgspec.Meta(ge=0)]


class Frame(msgspec.Struct, frozen=True):
    """The unit that an association carries."""

    kind: FrameKind
    from_module: str
    to_module: str = ""
    body: bytes = b""


class Hello(msgspec.Struct, frozen=True):
    """The handshake packet of an association. The sender considers the receiver's sessions up to `over` ended."""

    session: int
    attached: int
    over: int = 0
    batches: bool = False
    """The sender understands frames of the kinds "batch" and "congested"."""
    slices: bool = False
    """The sender understands a chunk that comes in slices."""


class Chunk(msgspec.Struct, frozen=True, array_like=True, gc=False, omit_defaults=True):
    """One packet's piece of a frame. The frames of one module never interleave."""

    session: Number
    attached: Number
    number: Number
    """Counts all chunks of the session, from 1."""
    order: Number
    """Counts only the chunks of `from_module`, so that a loss delays only that module."""
    acknowledged: Number
    kind: FrameKind
    from_module: str
    to_module: str
    remaining: Number
    """How many more chunks of the same frame follow."""
    push: bool
    """Requests an immediate acknowledgement."""
    data: bytes
    lazy: bool = False
    """Permits the acknowledgement to wait LAZY_ACK_MS for a chunk in the other direction. Only in a packed chunk."""
    slice_count: Number = 0
    """If not 0, the chunk is too long for the path and comes in this many packets. Only in a packed chunk."""
    slice_index: Number = 0
    """Which of those packets this is, from 0. `data` has only its slice."""


class Ack(msgspec.Struct, frozen=True, array_like=True, gc=False):
    """Acknowledges all chunks up to `acknowledged`, and all up to `seen` except the ranges in `missing`."""

    session: Number
    attached: Number
    acknowledged: Number
    seen: Number
    missing: tuple[tuple[Number, Number], ...] = ()


_PUNCTUATION = str.maketrans("", "", "-_.")  # allowed in names beside letters and digits

StreamPacket: TypeAlias = Hello | Chunk | Ack


_encoder = msgspec.msgpack.Encoder()
_chunks = msgspec.msgpack.Decoder(Chunk)
_acks = msgspec.msgpack.Decoder(Ack)


def to_fields(packet: StreamPacket, packed: bool = False) -> list[tuple[str, Value]]:
    """Return the wire fields of an association packet, to which the sender adds the common ones."""
    if packed and not isinstance(packet, Hello):
        return [("t", ACK if isinstance(packet, Ack) else DATA), (PACKED, _encoder.encode(packet))]
    session: list[tuple[str, Value]] = [("ss", f"{packet.session:x}"), ("ps", f"{packet.attached:x}")]
    if isinstance(packet, Hello):
        abilities = [("batches", "1" if packet.batches else "0"), ("slices", "1" if packet.slices else "0")]
        return [("t", HELLO), *session, ("over", f"{packet.over:x}"), *abilities]
    if isinstance(packet, Ack):
        ranges = " ".join(f"{first:x}-{last:x}" for first, last in packet.missing)
        return [
            ("t", ACK),
            *session,
            ("ackseq", f"{packet.acknowledged:x}"),
            ("seen", f"{packet.seen:x}"),
            ("miss", ranges),
        ]
    assert not packet.slice_count, "a peer that understands slices also understands packed chunks"
    return [
        ("t", DATA),
        *session,
        ("n", f"{packet.number:x}"),
        ("o", f"{packet.order:x}"),
        ("ackseq", f"{packet.acknowledged:x}"),
        ("k", packet.kind),
        ("from", packet.from_module),
        ("to", packet.to_module),
        ("left", f"{packet.remaining:x}"),
        ("push", "1" if packet.push else "0"),
        ("b", packet.data),
    ]


def from_fields(fields: Fields) -> StreamPacket:
    """Return the association packet in `fields`. Raises WireError if a field is missing or out of range."""
    kind = fields.text("t")
    if kind in (DATA, ACK) and PACKED in fields:
        return _unpacked(kind, fields.binary(PACKED))
    session, attached = _number(fields, "ss"), _number(fields, "ps")
    if kind == HELLO:
        batches, slices = fields.text("batches") == "1", fields.text("slices") == "1"
        return Hello(session, attached, _number(fields, "over"), batches, slices)
    acknowledged = _number(fields, "ackseq")
    if kind == ACK:
        return _validated_ack(
            Ack(session, attached, acknowledged, _number(fields, "seen"), _ranges(fields.text("miss")))
        )
    if kind != DATA:
        raise WireError(f"invalid association packet type {kind}")
    frame_kind = fields.text("k")
    if frame_kind not in get_args(FrameKind):
        raise WireError("unknown kind of frame")
    return _validated_chunk(
        Chunk(
            session,
            attached,
            _number(fields, "n"),
            _number(fields, "o"),
            acknowledged,
            frame_kind,  # type: ignore[arg-type]
            fields.text("from"),
            fields.text("to") if frame_kind == "message" else "",
            _number(fields, "left"),
            fields.text("push") == "1",
            fields.binary("b"),
        )
    )


def _unpacked(kind: str, data: bytes) -> StreamPacket:
    try:
        return _validated_chunk(_chunks.decode(data)) if kind == DATA else _validated_ack(_acks.decode(data))
    except (msgspec.DecodeError, UnicodeDecodeError) as error:
        raise WireError(f"invalid packed packet: {error}") from error


def _validated_ack(ack: Ack) -> Ack:
    if ack.seen < ack.acknowledged:
        raise WireError("invalid acknowledgement: the highest chunk seen is below the acknowledged one")
    if len(ack.missing) > MAX_MISSING_RANGES or any(first > last for first, last in ack.missing):
        raise WireError("invalid acknowledgement: too many or reversed ranges of missing chunks")
    return ack


def _validated_chunk(chunk: Chunk) -> Chunk:
    is_too_long = len(chunk.data) > MAX_CHUNK_BYTES or chunk.remaining >= MAX_CHUNKS_OF_FRAME
    if is_too_long or not 0 < chunk.order <= chunk.number:
        raise WireError("invalid chunk: its size, count or number is out of range")
    if chunk.slice_count and not (chunk.slice_index < chunk.slice_count <= MAX_SLICES and chunk.data):
        raise WireError("invalid slice of a chunk: it is empty, or its index or count is out of range")
    if not is_module_name(chunk.from_module) or (chunk.kind == "message" and not is_module_name(chunk.to_module)):
        raise WireError("invalid module name in a chunk")
    return chunk


def is_module_name(name: str) -> bool:
    return 0 < len(name) <= MAX_MODULE_NAME_LENGTH and _is_plain(name)


@lru_cache(MAX_KNOWN_NAMES)
def _is_plain(name: str) -> bool:
    return name.isascii() and name.translate(_PUNCTUATION).isalnum()


def _number(fields: Fields, name: str) -> int:
    value = fields.hexadecimal(name)
    if value is None:
        raise WireError(f"the field {name} is missing")
    return value


def _ranges(text: str) -> tuple[tuple[int, int], ...]:
    words = text.split(" ") if text else []
    if len(words) > MAX_MISSING_RANGES:
        raise WireError("too many ranges")
    ranges = []
    for word in words:
        first, dash, last = word.partition("-")
        number = Fields([("first", first), ("last", last)])
        low, high = number.hexadecimal("first"), number.hexadecimal("last")
        if not dash or low is None or high is None or low > high:
            raise WireError("invalid range of missing chunks: expected FIRST-LAST")
        ranges.append((low, high))
    return tuple(ranges)
