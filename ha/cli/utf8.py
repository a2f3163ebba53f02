# SPDX-License-Identifier: GPL-2.0-or-later
"""Commands read and write UTF-8, whatever the locale."""

from __future__ import annotations

import sys


def use_utf8_streams() -> None:
    """Switch the standard streams to UTF-8. A CIB may hold any character, and clients expect UTF-8 in every locale."""
    for stream, errors in (
        (sys.stdin, "surrogateescape"), (sys.stdout, "surrogateescape"), (sys.stderr, "backslashreplace"),
    ):  # fmt: skip
        if stream is not None:  # closed by the caller
            stream.reconfigure(encoding="utf-8", errors=errors)  # type: ignore[union-attr]


def is_text(word: str) -> bool:
    """Return False for an argument or a variable with bytes that Python could not decode."""
    return word.isascii() or not any("\udc80" <= character <= "\udcff" for character in word)
