# SPDX-License-Identifier: GPL-2.0-or-later
"""Reads a tie-breaker's credentials from a protected file. No other source of credentials is ever consulted."""

from __future__ import annotations

import os
import stat

from ha.lib.saved_text import ConfigError, decoded

MAX_CREDENTIALS_BYTES = 16 << 10


def read_protected(path: str) -> bytes:
    """Return the content of a file that only its owner can access. Raises OSError, whose text names the file."""
    try:
        with open(os.open(path, os.O_RDONLY | os.O_NONBLOCK), "rb") as file:
            mode = os.fstat(file.fileno()).st_mode
            data = file.read(MAX_CREDENTIALS_BYTES + 1) if stat.S_ISREG(mode) else None
    except OSError as error:
        raise OSError(f"cannot read {path}: {error.strerror}") from error
    if data is None:
        raise OSError(f"{path} is not a regular file")
    if mode & 0o077:
        raise OSError(f"{path} has mode {stat.S_IMODE(mode):04o}, which exposes its secret: chmod 600 {path}")
    return data


def read_credentials(path: str, required: tuple[str, ...], optional: tuple[str, ...] = ()) -> dict[str, str]:
    """Return the values of the file's `NAME = VALUE` lines. Raises OSError, whose text repeats nothing of the file.

    A value is the rest of its line, `#` included. A line `[default]` is skipped, so that a file of the AWS tools with
    that one profile can be used as it is.
    """
    try:
        text = decoded(read_protected(path), path, MAX_CREDENTIALS_BYTES)
    except ConfigError:
        raise OSError(f"{path} is not a text of at most {MAX_CREDENTIALS_BYTES} bytes in UTF-8 or UTF-16") from None
    values: dict[str, str] = {}
    for number, line in enumerate(map(str.strip, text.split("\n")), 1):
        if line in ("", "[default]") or line.startswith("#"):
            continue
        name, _, value = line.partition("=")
        name, value = name.strip().lower(), value.strip()
        if name not in (*required, *optional) or name in values or not value:
            names = ", ".join((*required, *optional))
            raise OSError(f"{path}:{number}: invalid line: expected NAME = VALUE, at most once for each of {names}")
        values[name] = value
    if missing := [name for name in required if name not in values]:
        raise OSError(f"{path} lacks {' and '.join(missing)}")
    return values
