# SPDX-License-Identifier: GPL-2.0-or-later
"""What a tool says to toolsd: its name, its arguments and its environment, none of which can hold a NUL byte.

size of the rest (4 bytes) | version NUL command NUL number of arguments NUL arguments ... NUL NAME=VALUE ...
"""

from __future__ import annotations

from ha import __version__

MAX_REQUEST_BYTES = 4 << 20
"""Linux gives a program 2 MB of arguments and environment, by default."""
NUMBER_BYTES = 4
OPENING = __version__.encode() + b"\0"
"""What follows the size in every request."""
GO = b"!"


class RequestError(ValueError):
    """Not a request of a tool of this version."""


def number(value: int) -> bytes:
    return value.to_bytes(NUMBER_BYTES, "big")


def read_number(data: bytes) -> int:
    return int.from_bytes(data[:NUMBER_BYTES], "big")


def unpack(body: bytes) -> tuple[str, list[bytes], dict[bytes, bytes]]:
    """(command, arguments, environment). Raises RequestError."""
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
