# SPDX-License-Identifier: GPL-2.0-or-later
"""Reads pg_hba.conf and pg_ident.conf as the server does, so that it need not run.

Source: the chapter "Client Authentication" of PostgreSQL's manual.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

from ha.lib.errors import Error

MAX_DEPTH = 10
"""PostgreSQL's own limit for files that include each other."""
_WORD = re.compile(r'#.*|(?:"[^"]*"?|[^\s"#,])+|,')
_NEEDLESS_QUOTES = re.compile(r'"(?!(?:all|sameuser|samerole|samegroup|replication|samehost|samenet)")([\w.-]+)"')


class Entry(NamedTuple):
    words: list[str]
    """They may contain a password."""
    place: str
    """The file and the number of the line."""

    @property
    def text(self) -> str:
        return " ".join(self.words).replace(" , ", ",")


def read_entries(path: Path, depth: int = 0) -> Iterator[Entry]:
    """Yield a file's entries in order, with those of the files that it includes. Raises Error and OSError."""
    for number, words in _lines(path, depth):
        match words:
            case ["include" | "include_if_exists" | "include_dir" as directive, name]:
                for file in _included(directive, path.parent / name.strip('"')):
                    yield from read_entries(file, depth + 1)
            case _:
                yield Entry(list(_expanded(words, path, depth)), f"{path}:{number}")


def _included(directive: str, target: Path) -> list[Path]:
    if directive == "include_dir":
        return sorted(each for each in target.iterdir() if each.match("[!.]*.conf") and each.is_file())
    return [target] if directive == "include" or target.exists() else []


def _expanded(words: list[str], path: Path, depth: int) -> Iterator[str]:
    """Yield the words, with the names that a file lists in place of each `@file`."""
    for word in words:
        if word.startswith("@") and len(word) > 1:
            file = path.parent / word[1:].strip('"')
            listed = [name for _, names in _lines(file, depth + 1) for name in names if name != ","]
            yield ",".join(sorted(_expanded(listed, file, depth + 1)))
        else:
            yield _NEEDLESS_QUOTES.sub(r"\1", word)


def _lines(path: Path, depth: int) -> Iterator[tuple[int, list[str]]]:
    """Yield the words of each line that has some, and its number. A backslash at its end continues a line."""
    if depth > MAX_DEPTH:
        raise Error(f"{path} is included through more than {MAX_DEPTH} files")
    lines = enumerate(path.read_text(errors="replace").split("\n"), 1)
    for number, line in lines:
        while line.endswith("\\"):
            line = line[:-1] + next(lines, (0, ""))[1]
        if words := [word for word in _WORD.findall(line) if not word.startswith("#")]:
            yield number, words
