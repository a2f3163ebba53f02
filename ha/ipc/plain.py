# SPDX-License-Identifier: GPL-2.0-or-later
"""Messages without the types that check them, for programs that ask one question and end.

To import msgspec and what a worker says takes longer than such a program lives. It names the messages that it needs;
mypy holds it against the true ones, and the worker checks every field of what it gets:

    if TYPE_CHECKING:
        from ha.attrd.msg import Attributes, QueryAttributes
    else:
        Attributes, QueryAttributes = plain("attrd", "Attributes", "QueryAttributes")

A plain message has the fields it was made with, or that came: no defaults and no methods. Other maps become Plain too.
The codec below knows the part of MessagePack that messages use: to import a library takes a tenth of such a program.
"""

from __future__ import annotations

import struct

from ha.ipc.frames import PROTOCOL
from ha.ipc.limits import CONNECT_TIMEOUT_MS

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any

    from ha.ipc.client import Connection
    from ha.ipc.hello import Hello, Refused, Welcome
    from ha.machine import Message
    from ha.root import Root


class Plain:
    tag = ""
    """As on the wire: "attrd.Attributes"; "" for a part of a message."""

    def __init__(self, **fields: object) -> None:
        self.__dict__.update(fields)


_kinds: dict[str, type[Plain]] = {}


def _kind(tag: str) -> type[Plain]:
    if tag not in _kinds:
        _kinds[tag] = type(tag.rpartition(".")[2], (Plain,), {"tag": tag})
    return _kinds[tag]


def plain(package: str, *names: str) -> tuple[type[Plain], ...]:
    """The plain kinds of these messages of `ha.<package>.msg`."""
    return tuple(_kind(f"{package}.{name}") for name in names)


if not TYPE_CHECKING:
    Hello, Refused, Welcome = plain("ipc", "Hello", "Refused", "Welcome")


class PlainDialect:
    """What `ha.ipc.dialect` is for programs with types."""

    refused = Refused
    welcome = Welcome

    def hello(self, program: str) -> Message:
        return Hello(protocol=PROTOCOL, kind="program", name=program)

    def encode(self, message: Message) -> bytes:
        return pack(message)

    def decode(self, data: bytes) -> Message:
        """Raises ValueError for anything that is not one whole message."""
        try:
            found, end = _unpack(data, 0)
            fields = vars(found)
            tag = str(fields.pop("t"))
        except (LookupError, struct.error, RecursionError, TypeError) as error:
            raise ValueError(f"invalid message: {error}") from error
        if end != len(data):
            raise ValueError(f"{len(data) - end} bytes follow the message")
        return _kind(tag)(**fields)  # type: ignore[return-value]


def connect(root: Root, worker: str, program: str, timeout_ms: int = CONNECT_TIMEOUT_MS) -> Connection:
    """A connection that speaks plainly. Raises NotConnected."""
    from ha.ipc.client import Connection

    return Connection.open(root, worker, program=program, timeout_ms=timeout_ms, dialect=PlainDialect())


# MessagePack: every value has a first byte that tells its kind, and with small ones its size -------------------------


def pack(value: object) -> bytes:
    match value:
        case None:
            return b"\xc0"
        case bool():
            return b"\xc3" if value else b"\xc2"
        case int():
            return struct.pack(">Bq", 0xD3, value)
        case str():
            text = value.encode()
            return struct.pack(">BI", 0xDB, len(text)) + text
        case list() | tuple():
            return struct.pack(">BI", 0xDD, len(value)) + b"".join(map(pack, value))
        case Plain():
            fields = {"t": value.tag, **vars(value)} if value.tag else vars(value)
            return struct.pack(">BI", 0xDF, len(fields)) + b"".join(pack(name) + pack(fields[name]) for name in fields)
    raise TypeError(f"cannot encode {type(value).__name__} in a plain message")


_CONSTANTS = {0xC0: None, 0xC2: False, 0xC3: True}
_NUMBERS = {
    0xCA: ">f", 0xCB: ">d", 0xCC: ">B", 0xCD: ">H", 0xCE: ">I", 0xCF: ">Q", 0xD0: ">b", 0xD1: ">h", 0xD2: ">i",
    0xD3: ">q",
}  # fmt: skip
_LONG = {
    0xC4: ("bytes", ">B"), 0xC5: ("bytes", ">H"), 0xC6: ("bytes", ">I"), 0xD9: ("text", ">B"), 0xDA: ("text", ">H"),
    0xDB: ("text", ">I"), 0xDC: ("list", ">H"), 0xDD: ("list", ">I"), 0xDE: ("map", ">H"), 0xDF: ("map", ">I"),
}  # fmt: skip
"""first byte -> (what follows, how its size is written)."""


def _unpack(data: bytes, at: int) -> tuple[Any, int]:
    """The value that begins at `at`, and where the next one does."""
    first = data[at]
    at += 1
    if first < 0x80 or first >= 0xE0:
        return (first if first < 0x80 else first - 0x100), at
    if first in _CONSTANTS:
        return _CONSTANTS[first], at
    if form := _NUMBERS.get(first):
        return struct.unpack_from(form, data, at)[0], at + struct.calcsize(form)
    if first < 0xC0:
        kind, size = ("text", first & 0x1F) if first >= 0xA0 else (("map", "list")[first >= 0x90], first & 0x0F)
    elif first in _LONG:
        kind, form = _LONG[first]
        (size,) = struct.unpack_from(form, data, at)
        at += struct.calcsize(form)
    else:
        raise ValueError(f"invalid type byte {first:#x}")
    if kind in ("text", "bytes"):
        piece = data[at : at + size]
        if len(piece) < size:
            raise ValueError("the message is truncated")
        return (piece.decode() if kind == "text" else piece), at + size
    return _unpack_many(kind, size, data, at)


def _unpack_many(kind: str, size: int, data: bytes, at: int) -> tuple[Any, int]:
    values = []
    for _ in range(size if kind == "list" else 2 * size):
        value, at = _unpack(data, at)
        values.append(value)
    if kind == "list":
        return values, at
    return Plain(**dict(zip(values[::2], values[1::2], strict=True))), at
