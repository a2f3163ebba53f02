# SPDX-License-Identifier: GPL-2.0-or-later
"""Output of the `ha` command: lines, tables, progress and JSON.

On a terminal, output has colour (unless NO_COLOR is set) and wraps at the terminal's width. In a pipe it is plain, and
each line or row stays one line. Text is never markup, nothing is truncated, and control characters are escaped.

rich is imported inside the functions that draw on a terminal, because this module is part of rmd's image (`ha status`).
"""

from __future__ import annotations

import contextlib
import sys
import unicodedata
from collections.abc import Callable, Iterable, Iterator, Sequence, Sized
from typing import TYPE_CHECKING, Literal, TextIO

import msgspec

from ha.cli.render import json_answer
from ha.lib.escaping import printable, printable_lines

if TYPE_CHECKING:
    from rich.console import Console
    from rich.text import Text

Style = Literal["plain", "good", "warning", "bad", "dim", "bold"]
_RICH_STYLES: dict[Style, str] = {
    "plain": "", "good": "green", "warning": "yellow", "bad": "bold red", "dim": "dim", "bold": "bold",
}  # fmt: skip
_GAP = "  "
_MIN_COLUMN_WIDTH = 8
"""A table that would need narrower columns is printed as one block for each row."""

_spinning: list[Console] = []
"""The consoles of running spinners. A line must go through the same console, which erases the spinner first."""


class Styled(msgspec.Struct, frozen=True):
    """A piece of text with a style, which a terminal shows as a colour."""

    text: str
    style: Style


Part = str | Styled
Cell = Part | Sequence[Part]


def line(*parts: Part, indent: int = 0, hang: int = 2, err: bool = False) -> None:
    """Print the parts as one line. Where a terminal wraps it, the following lines are indented by `hang` more."""
    stream = sys.stderr if err else sys.stdout
    if not stream.isatty():
        print(" " * indent + _plain(parts), file=stream, flush=True)
        return
    from rich.text import Text  # keeps rich out of rmd's image

    console, text = _console(stream), _rich_text(parts)
    if indent + text.cell_len <= console.width:
        pieces = [text]
    else:
        pieces = list(text.wrap(console, max(console.width - indent - hang, _MIN_COLUMN_WIDTH), overflow="fold"))
    for number, piece in enumerate(pieces):
        piece.rstrip()
        console.print(Text(" " * (indent + (hang if number else 0))) + piece, soft_wrap=True)


def heading(text: str) -> None:
    """Print the title of a section."""
    line(Styled(text, "bold"))


def warn(*texts: str) -> None:
    """Print each text as a warning to standard error."""
    for text in texts:
        json_answer.add_warning(text)
        line(Styled("warning: ", "warning"), text, err=True)


def error(program: str, text: str, code: int, remedy: str = "") -> int:
    """Print why `program` fails to standard error, and return the exit code `code`. `remedy` is only for JSON."""
    json_answer.set_error(text, code, remedy)
    print(f"{program}: {printable_lines(text)}", file=sys.stderr, flush=True)
    return code


def table(headers: Sequence[str], rows: Iterable[Sequence[Cell]], *, indent: int = 0) -> None:
    """Print aligned columns. Empty `headers` print no header row.

    On a terminal that is too narrow, the widest columns wrap.
    """
    cells = [list(row) for row in rows]
    if headers:
        cells.insert(0, [Styled(header, "bold") for header in headers])
    if not cells:
        return
    texts = [[_plain(cell) for cell in row] for row in cells]
    widths = [max(map(text_width, column)) for column in zip(*texts, strict=True)]
    if sys.stdout.isatty():
        _table_on_terminal(cells, widths, indent, has_header=bool(headers))
        return
    padded = (
        (text + " " * (width - text_width(text)) for text, width in zip(row, widths, strict=True)) for row in texts
    )
    print("\n".join((" " * indent + _GAP.join(row)).rstrip() for row in padded), flush=True)


def listing(
    as_json: bool, key: str, found: Sized, headers: Sequence[str], rows: Iterable[Sequence[Cell]], if_empty: str
) -> None:
    """Print what a verb has found: in JSON under `key`, else as a table of `rows`, or else the line `if_empty`."""
    if as_json:
        print_json({key: found})
    elif found:
        table(headers, rows)
    else:
        line(if_empty)


def print_file(text: str) -> None:
    """Print the content of a file, such as a script, exactly as it is. In JSON it is the field `text`."""
    if json_answer.is_wanted():
        json_answer.add_fields(text=text)
    else:
        print(text, end="", flush=True)


def print_json(value: object) -> None:
    """Print `value` as indented JSON. It may hold msgspec Structs, enums, sets and tuples."""
    json_answer.set_document(msgspec.json.format(msgspec.json.encode(value), indent=2).decode())


@contextlib.contextmanager
def progress(text: str) -> Iterator[Callable[[str], None]]:
    """Show a spinner with `text` on standard error, if that is a terminal. Yields a function that replaces the text.

    The spinner disappears at the end of the block. `line` may be called inside the block.
    """
    if not sys.stderr.isatty():
        yield lambda _: None
        return
    from rich.live import Live  # keeps rich out of rmd's image
    from rich.spinner import Spinner  # keeps rich out of rmd's image

    spinner = Spinner("line", _rich_text(text))
    _spinning.append(console := _console(sys.stderr))
    try:
        with Live(spinner, console=console, transient=True, redirect_stdout=False, redirect_stderr=False):
            yield lambda new_text: spinner.update(text=_rich_text(new_text))
    finally:
        _spinning.pop()


def _table_on_terminal(cells: list[list[Cell]], widths: list[int], indent: int, *, has_header: bool) -> None:
    from rich.text import Text  # keeps rich out of rmd's image

    console = _console(sys.stdout)
    fitted = _fit(widths, console.width - indent - len(_GAP) * (len(widths) - 1))
    if fitted is None:
        labels = [f"{_plain(cell)}: " if has_header else "" for cell in cells[0]]
        for row in cells[has_header:]:
            for number, (label, cell) in enumerate(zip(labels, row, strict=True)):
                if _plain(cell):
                    line(Styled(label, "dim"), *_parts(cell), indent=indent + (2 if number else 0))
        return
    lines: list[Text] = []
    for row in cells:
        texts = zip(map(_rich_text, row), fitted, strict=True)
        columns = [
            [text] if text.cell_len <= width else list(text.wrap(console, width, overflow="fold"))
            for text, width in texts
        ]
        for number in range(max(map(len, columns))):
            whole = Text(" " * indent)
            for pieces, width in zip(columns, fitted, strict=True):
                piece = pieces[number] if number < len(pieces) else Text()
                whole.append_text(piece).append(" " * (width - piece.cell_len) + _GAP)
            whole.rstrip()
            lines.append(whole)
    console.print(*lines, sep="\n", soft_wrap=True)


def _fit(widths: list[int], available: int) -> list[int] | None:
    """Return the widths with the widest ones reduced to fit, or None if they would become unreadable."""
    for limit in range(min(max(widths), max(available, _MIN_COLUMN_WIDTH)), 0, -1):
        if limit < min(_MIN_COLUMN_WIDTH, max(widths)):
            return None
        if sum(fitted := [min(width, limit) for width in widths]) <= available:
            return fitted
    return widths


def _console(stream: TextIO) -> Console:
    from rich.console import Console  # keeps rich out of rmd's image

    return _spinning[-1] if _spinning else Console(file=stream, markup=False, highlight=False, emoji=False)


def _parts(cell: Cell) -> Sequence[Part]:
    return (cell,) if isinstance(cell, str | Styled) else cell


def _plain(cell: Cell) -> str:
    return "".join(printable(part if isinstance(part, str) else part.text) for part in _parts(cell))


def _rich_text(cell: Cell) -> Text:
    from rich.text import Text  # keeps rich out of rmd's image

    text = Text()
    for part in _parts(cell):
        text.append(_plain(part), "" if isinstance(part, str) else _RICH_STYLES[part.style])
    return text


def text_width(text: str) -> int:
    """Return the number of columns that the text takes: East Asian characters take two, combining marks none."""
    if text.isascii():
        return len(text)
    return sum(0 if unicodedata.combining(c) else 2 if unicodedata.east_asian_width(c) in "WF" else 1 for c in text)
