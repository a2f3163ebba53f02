# SPDX-License-Identifier: GPL-2.0-or-later
"""The request that a tool sends to toolsd: its name, arguments and environment, none of which can contain a NUL.

size of the rest (4 bytes) | version NUL command NUL number of arguments NUL arguments ... NUL NAME=VALUE ...
"""

from __future__ import annotations

from ha import __version__

MAX_REQUEST_BYTES = 4 << 20
"""Twice Linux's default limit for a program's arguments and environment."""
NUMBER_BYTES = 4
OPENING = __version__.encode() + b"\0"
"""The bytes that follow the size in every request."""
GO = b"!"


class RequestError(ValueError):
    """The request is malformed, or comes from a tool of another version."""


def number(value: int) -> bytes:
    return value.to_bytes(NUMBER_BYTES, "big")


def read_number(data: bytes) -> int:
    return int.from_bytes(data[:NUMBER_BYTES], "big")


def unpack(body: bytes) -> tuple[str, list[bytes], dict[bytes, bytes]]:
    """Return the (command, arguments, environment) in a request. Raises RequestError."""
    version, *parts = body.split(b"\0")
    if version != __version__.encode():
        raise RequestError(f"the tool is of version {version[:20]!r}, this node runs {__version__}")
    if len(parts) < 2 or not parts[1].isdigit() or len(parts[1]) > 9:
        raise RequestError("not a request")
    command, count = parts[0], int(parts[1])
    arguments, pairs = parts[2 : 2 + count], parts[2 + count :]
    if len(arguments) != count or not all(name for name, _, _ in (pair.partition(b"=") for pair in pairs)):
        raise RequestError("not a whole request")
    environment = {name: value for name, _, value in (pair.partition(b"=") for pair in pairs)}
    return command.decode(errors="replace"), arguments, environment
