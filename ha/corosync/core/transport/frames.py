# SPDX-License-Identifier: GPL-2.0-or-later
"""The messages between the transports of two nodes: a header's length (2 bytes), the header in MessagePack, and a body.

`pieces.VERSION` covers this format too. A later release may add fields, which a reader ignores.
"""

from __future__ import annotations

from typing import Annotated, TypeAlias

import msgspec
from msgspec import Meta, Struct

from ha.heartbeat.model.stream import is_module_name

LENGTH_BYTES = 2
MAX_MODULES = 64
"""The limit for the connected workers of a peer."""


class FrameError(ValueError):
    """A frame is malformed."""


class Hello(Struct, frozen=True, tag="hello"):
    """The state of the sender, which it sends at first contact, on a change and in each new ring."""

    boot_id: Annotated[str, Meta(max_length=128)]
    nothing_runs: bool = False
    """The crmd has shut down and stopped all resources."""
    congested: Annotated[tuple[str, ...], Meta(max_length=MAX_MODULES)] = ()
    """The workers that have fallen behind. The recipient keeps the messages for them."""
    asks: bool = False
    """The recipient must answer with a Hello, and a ModuleUp or ModuleDown for each of its workers."""


class ModuleUp(Struct, frozen=True, tag="up"):
    module: str
    epoch: int
    """Changes whenever messages between the two peer daemons may have been lost."""


class ModuleDown(Struct, frozen=True, tag="down"):
    module: str


class Data(Struct, frozen=True, tag="data"):
    """The body is a message of the worker `module`."""

    module: str
    to_module: str


Header: TypeAlias = Hello | ModuleUp | ModuleDown | Data

_DECODER: msgspec.msgpack.Decoder[Header] = msgspec.msgpack.Decoder(Header)


def encode_frame(header: Header, body: bytes = b"") -> bytes:
    encoded = msgspec.msgpack.encode(header)
    return b"".join((len(encoded).to_bytes(LENGTH_BYTES), encoded, body))


def decode_frame(frame: bytes) -> tuple[Header, bytes]:
    """Return the header and the body. Raises FrameError."""
    end = LENGTH_BYTES + int.from_bytes(frame[:LENGTH_BYTES])
    if end > len(frame):
        raise FrameError("the header is truncated")
    try:
        header = _DECODER.decode(frame[LENGTH_BYTES:end])
    except (msgspec.DecodeError, UnicodeDecodeError, RecursionError) as error:
        raise FrameError(f"invalid header: {str(error)[:200]!a}") from error
    for name in _module_names(header):
        if not is_module_name(name):
            raise FrameError(f"invalid module name {name[:100]!a}")
    return header, frame[end:]


def _module_names(header: Header) -> tuple[str, ...]:
    if isinstance(header, Hello):
        return header.congested
    return (header.module, header.to_module) if isinstance(header, Data) else (header.module,)
