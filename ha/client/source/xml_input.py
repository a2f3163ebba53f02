# SPDX-License-Identifier: GPL-2.0-or-later
"""Read XML from a file, a pipe, standard input or an argument, in any supported encoding or compression."""

from __future__ import annotations

import os
import sys
from collections.abc import Callable
from pathlib import Path
from typing import BinaryIO

from lxml.etree import _Element as Element

from ha.cib.language.limits import MAX_DOCUMENT_BYTES
from ha.cib.language.parse import parse
from ha.cib.language.refusal import Refusal
from ha.cib.language.saved_xml import to_utf8
from ha.client.errors import SourceError
from ha.client.exit_codes import Exit

MAX_FILE_BYTES = MAX_DOCUMENT_BYTES
STANDARD_INPUT = "-"

_from_pipes: dict[object, bytes] = {}


def read_file(path: str | Path) -> bytes:
    """Return the XML in a file, a pipe or standard input ("-") as plain UTF-8. Raises SourceError.

    A pipe can be read only once, so its content is kept for later calls.
    """
    name = os.fspath(path)
    if name == STANDARD_INPUT:
        if sys.stdin is None:
            raise SourceError(Exit.NO_INPUT, "standard input is closed")
        return _read_once(sys.stdin, lambda: read_stream(sys.stdin.buffer))
    return _read_path(name) if os.path.isfile(name) else _read_once(name, lambda: _read_path(name))


def forget_pipes() -> None:
    """Drop the contents of the pipes that were read, before this process runs another command."""
    _from_pipes.clear()


def _read_once(pipe: object, read: Callable[[], bytes]) -> bytes:
    if pipe not in _from_pipes:
        _from_pipes[pipe] = read()
    return _from_pipes[pipe]


def _read_path(path: str) -> bytes:
    try:
        with open(path, "rb") as file:
            return read_stream(file, path)
    except FileNotFoundError:
        raise SourceError(Exit.NO_INPUT, f"{path}: no such file") from None
    except OSError as error:
        raise SourceError(Exit.NO_INPUT, f"{path}: {error.strerror}") from error


def read_stream(stream: BinaryIO, name: str = "standard input") -> bytes:
    """Return the XML in a stream as plain UTF-8. Raises SourceError; no more than the limit is ever read."""
    try:
        data = stream.read(MAX_FILE_BYTES + 1)
    except OSError as error:
        raise SourceError(Exit.NO_INPUT, f"{name}: {error.strerror}") from error
    if len(data) > MAX_FILE_BYTES:
        raise SourceError(Exit.DATA_ERROR, f"{name} is larger than a CIB can be ({MAX_FILE_BYTES} bytes)")
    return _as_utf8(data, name)


def read_argument(text: str) -> bytes:
    """Return XML that was given on the command line as plain UTF-8. Raises SourceError."""
    return _as_utf8(text.encode("utf-8", "surrogateescape"), "the XML argument")


def parsed(xml: bytes | str, *, comments: bool = True, prefix: str = "") -> Element:
    """Return the root element of the XML. Raises SourceError, with `prefix` before the reason."""
    with SourceError.wrapping(Refusal, prefix=prefix):
        return parse(xml, comments=comments)


def _as_utf8(data: bytes, name: str) -> bytes:
    with SourceError.wrapping(Refusal, prefix=f"{name}: "):
        return to_utf8(data)
