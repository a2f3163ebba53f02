# SPDX-License-Identifier: GPL-2.0-or-later
"""The text of a file as editors save it: byte-order marks, line ends, and comments in legacy encodings."""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import BinaryIO

from ha.lib.errors import Error

MAX_CONFIG_BYTES = 1024 * 1024
"""A longer configuration file is refused."""

HASH_COMMENT = "#"
INI_COMMENT = r"(?:^|\s)[#;]"

_RAW_BYTE = "[\udc80-\udcff]"
_WIDE_ENCODINGS = (
    (rb"\xff\xfe\0\0", "UTF-32LE"),
    (rb"\0\0\xfe\xff", "UTF-32BE"),
    (rb"\xff\xfe|(?:[\t-~]\0){2}", "UTF-16LE"),
    (rb"\xfe\xff|(?:\0[\t-~]){2}", "UTF-16BE"),
)
"""How a file in each encoding begins: with a byte-order mark, or with two ASCII characters."""


class ConfigError(Error, ValueError):
    """A configuration file is invalid or unreadable. The message gives the file, the line and the mistake."""


def decoded(data: bytes, source: str, max_bytes: int = MAX_CONFIG_BYTES, *, comment: str | None = HASH_COMMENT) -> str:
    """Return the text of a file that a user has saved, without byte-order mark and with "\\n" as the line end.

    The file is in UTF-8, UTF-16 or UTF-32. Comments may be in any encoding, such as GBK or Latin-1: their invalid
    bytes become U+FFFD. `comment` is a regular expression for the start of a comment that runs to the end of the
    line, or None if the format has no comments. `source` names the file in errors.

    Raises ConfigError for a file over `max_bytes`, or with the number of a line that is not UTF-8 outside a comment.
    """
    text = decoded_with_raw_bytes(data, source, max_bytes)
    if not re.search(_RAW_BYTE, text):
        return text
    for number, line in enumerate(text.split("\n"), 1):
        if raw := re.search(_RAW_BYTE, line):
            start = re.search(comment, line) if comment else None
            if start is None or start.start() > raw.start():
                raise ConfigError(
                    f"{source}:{number}: not UTF-8 (byte 0x{ord(raw[0]) & 0xFF:02X}): ", "save the file as UTF-8"
                )
    return re.sub(_RAW_BYTE, "\ufffd", text)


def decoded_with_raw_bytes(data: bytes, source: str, max_bytes: int = MAX_CONFIG_BYTES) -> str:
    """Like `decoded`, but keep every byte that is not UTF-8, as Python's `surrogateescape` does."""
    if len(data) > max_bytes:
        raise ConfigError(f"{source}: longer than {max_bytes} bytes")
    encoding = next((name for start, name in _WIDE_ENCODINGS if re.match(start, data)), None)
    try:
        text = data.decode(encoding) if encoding else data.decode("utf-8", "surrogateescape")
    except UnicodeDecodeError as error:
        raise ConfigError(
            f"{source}: begins like {encoding} text, but is invalid at byte {error.start}: ", "save the file as UTF-8"
        ) from error
    text = text.replace("\r\n", "\n").replace("\r", "\n")
    return re.sub("(?m)^\ufeff+", "", text)  # concatenated files have a mark at the start of each part


def decoded_lines(stream: BinaryIO, source: str) -> Iterator[str]:
    """Yield the lines of a stream as `decoded` reads them, each as soon as it is typed. Raises ConfigError."""
    while data := stream.readline(MAX_CONFIG_BYTES + 1):
        if b"\0" in data:  # UTF-16 or UTF-32, in which a line does not end with that byte
            data += stream.read(MAX_CONFIG_BYTES + 1)
        yield from decoded(data, source, comment=None).removesuffix("\n").split("\n")
