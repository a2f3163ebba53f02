# SPDX-License-Identifier: GPL-2.0-or-later
"""Colour and wrap text for a terminal, without rich.

toolsd serves `ha status` and keeps its modules in memory, which must not include rich. So this module implements the
few layouts that the status needs.
"""

from __future__ import annotations

import os
import sys
from collections.abc import Iterator, Sequence

from msgspec import Struct

from ha.cli.render.terminal import Part, Style, Styled, text_width
from ha.lib.escaping import printable

_CODES: dict[Style, str] = {"plain": "", "good": "32", "warning": "33", "bad": "1;31", "dim": "2", "bold": "1"}
_GAP = 2
_MIN_WIDTH = 20
_MIN_LAST_COLUMN = 12
_DEFAULT_WIDTH = 80


class Screen(Struct, frozen=True):
    """The width and colour support of the output. The default is plain and unwrapped, as for a pipe."""

    width: int | None = None
    colour: bool = False

    def text(self, *parts: Part, indent: int = 0, hang: int = 2) -> Iterator[str]:
        """Yield the parts, joined by spaces, as one line or wrapped with `hang` more indentation."""
        first, *rest = self._wrap(parts, indent + hang, first_indent=indent)
        yield " " * indent + first
        yield from (" " * (indent + hang) + line for line in rest)

    def table(self, headers: Sequence[str], rows: Sequence[Sequence[Part]]) -> Iterator[str]:
        """Yield aligned columns, of which the last one wraps. Rows that cannot fit are shown as wrapped text."""
        cells = [[Styled(header, "bold") for header in headers], *([_styled(cell) for cell in row] for row in rows)]
        widths = [
            max(text_width(printable(cell.text)) for cell in column) + _GAP for column in zip(*cells, strict=True)
        ]
        indent = sum(widths[:-1])
        if self.width is not None and indent + min(_MIN_LAST_COLUMN, widths[-1] - _GAP) > self.width:
            for row in rows:
                yield from self.text(*row)
            return
        for *leading, last in cells:
            start = ""
            for cell, width in zip(leading, widths, strict=False):
                text = printable(cell.text)
                start += self._paint(text, cell.style) + " " * (width - text_width(text))
            first, *rest = self._wrap([last], indent, first_indent=indent)
            yield (start + first).rstrip()
            yield from (" " * indent + line for line in rest)

    def _wrap(self, parts: Sequence[Part], indent: int, *, first_indent: int) -> list[str]:
        styled = [part for part in map(_styled, parts) if part.text]
        if self.width is None:
            return [" ".join(self._paint(printable(part.text), part.style) for part in styled)]
        lines: list[list[Styled]] = [[]]
        room = self.width - first_indent
        for part in styled:
            for word in _words(printable(part.text), self.width - indent):
                if lines[-1] and text_width(word) > room:
                    lines.append([])
                    room = self.width - indent
                line = lines[-1]
                joins = bool(line) and line[-1].style == part.style
                line.append(Styled(f"{line.pop().text} {word}" if joins else word, part.style))
                room -= text_width(word) + 1
        return [" ".join(self._paint(part.text, part.style) for part in line) for line in lines]

    def _paint(self, text: str, style: Style) -> str:
        return f"\x1b[{_CODES[style]}m{text}\x1b[0m" if self.colour and text and _CODES[style] else text


def standard_output() -> Screen:
    """Return the Screen for standard output. On a terminal, it honours COLUMNS, NO_COLOR and TERM=dumb."""
    if not sys.stdout.isatty():
        return Screen()
    columns = os.environ.get("COLUMNS", "")
    width = int(columns) if columns.isdecimal() else os.get_terminal_size(sys.stdout.fileno()).columns
    colour = not os.environ.get("NO_COLOR") and os.environ.get("TERM") != "dumb"
    return Screen(max(width or _DEFAULT_WIDTH, _MIN_WIDTH), colour)


def _styled(part: Part) -> Styled:
    return Styled(part, "plain") if isinstance(part, str) else part


def _words(text: str, width: int) -> Iterator[str]:
    """Yield the words of a text. One that is wider than `width` is split."""
    for word in text.split(" "):
        rest = word
        while text_width(rest) > width:
            length = width if rest.isascii() else max(width // 2, 1)
            yield rest[:length]
            rest = rest[length:]
        yield rest
