# SPDX-License-Identifier: GPL-2.0-or-later
"""The wire format of apphbd's classic client protocol.

Each message begins with its length and a magic number, four bytes each. A request continues with an eight-byte type,
padded with NUL, and a packed C structure in the host's byte order. An answer is an errno. A heartbeat has no answer.

Source: the observed behaviour of libapphb in Heartbeat 3.0.6.
"""

from __future__ import annotations

import struct

from ha.apphbd.msg import AppBeat, AppBoot, AppInterval, AppRequest, AppUnregister, AppWarn, Register

SOCKET = "/run/heartbeat/apphb.comm"

HEADER = struct.Struct("=II")
MAGIC = 0xABCD
MAX_REQUEST_BYTES = 4096
"""A request beyond this size closes the connection. The longest valid one has 796 bytes."""

MAX_NAME_BYTES = 255

_TYPE_BYTES = 8
_REGISTER = struct.Struct("=256s256s256siII")
_NUMBER = struct.Struct("@L")
_ANSWER = struct.Struct("=i")

MAX_MS = 7 * 86_400_000
"""Longer intervals are reduced to this: one week."""


class ProtocolError(ValueError):
    """The bytes are not a valid message, so the connection must be closed."""


class Requests:
    """Splits a byte stream into requests."""

    def __init__(self) -> None:
        self._buffer = bytearray()

    def feed(self, data: bytes) -> list[AppRequest]:
        """Add received bytes, and return the requests that are now complete. Raises ProtocolError."""
        self._buffer += data
        found: list[AppRequest] = []
        while len(self._buffer) >= HEADER.size:
            length, magic = HEADER.unpack_from(self._buffer)
            if magic != MAGIC or not _TYPE_BYTES <= length <= MAX_REQUEST_BYTES:
                raise ProtocolError(f"invalid request header: length {length}, magic {magic:#x}")
            end = HEADER.size + length
            if len(self._buffer) < end:
                break
            found.append(parse(bytes(self._buffer[HEADER.size : end])))
            del self._buffer[:end]
        return found


def parse(body: bytes) -> AppRequest:
    """Decode one request without its header. Raises ProtocolError for an unknown type, a short body or bad UTF-8."""
    kind = _text(body[:_TYPE_BYTES])
    rest = body[_TYPE_BYTES:]
    match kind:
        case "reg" if len(rest) >= _REGISTER.size:
            name, instance, _directory, pid, uid, gid = _REGISTER.unpack_from(rest)
            return Register(name=_text(name), instance=_text(instance), pid=pid, uid=uid, gid=gid)
        case "hb":
            return AppBeat()
        case "setint" if len(rest) >= _NUMBER.size:
            return AppInterval(interval_ms=_milliseconds(rest))
        case "setwarn" if len(rest) >= _NUMBER.size:
            return AppWarn(warntime_ms=_milliseconds(rest))
        case "setboot" if len(rest) >= _NUMBER.size:
            return AppBoot(reset=_NUMBER.unpack_from(rest)[0] != 0)
        case "unreg":
            return AppUnregister()
    raise ProtocolError(f"invalid request {kind!r} with {len(rest)} bytes")


def answer(error: int) -> bytes:
    """Encode an answer. `error` is an errno, or 0 for success."""
    return HEADER.pack(_ANSWER.size, MAGIC) + _ANSWER.pack(error)


def encode(request: AppRequest) -> bytes:
    """Encode a client's request. Raises ValueError if a name is too long."""
    match request:
        case Register(name=name, instance=instance, pid=pid, uid=uid, gid=gid):
            names = [text.encode() for text in (name, instance)]
            if any(len(text) > MAX_NAME_BYTES for text in names):
                raise ValueError(f"a name has more than {MAX_NAME_BYTES} bytes")
            kind, rest = b"reg", _REGISTER.pack(*names, b"", pid, uid, gid)
        case AppInterval(interval_ms=number):
            kind, rest = b"setint", _NUMBER.pack(number)
        case AppWarn(warntime_ms=number):
            kind, rest = b"setwarn", _NUMBER.pack(number)
        case AppBoot(reset=reset):
            kind, rest = b"setboot", _NUMBER.pack(reset)
        case AppBeat():
            kind, rest = b"hb", b""
        case AppUnregister():
            kind, rest = b"unreg", b""
    body = kind.ljust(_TYPE_BYTES, b"\0") + rest
    return HEADER.pack(len(body), MAGIC) + body


ANSWER_BYTES = HEADER.size + _ANSWER.size


def error_of(data: bytes) -> int:
    """Return the errno in an answer of ANSWER_BYTES bytes. Raises ProtocolError."""
    length, magic = HEADER.unpack_from(data)
    if (length, magic) != (_ANSWER.size, MAGIC):
        raise ProtocolError(f"invalid reply header: length {length}, magic {magic:#x}")
    return int(_ANSWER.unpack_from(data, HEADER.size)[0])


def _milliseconds(rest: bytes) -> int:
    return min(int(_NUMBER.unpack_from(rest)[0]), MAX_MS)


def _text(field: bytes) -> str:
    try:
        return field.partition(b"\0")[0].decode("utf-8")
    except UnicodeDecodeError as error:
        raise ProtocolError(f"a name is not valid UTF-8: {error}") from error
