# SPDX-License-Identifier: GPL-2.0-or-later
"""Parses an environment file as systemd does. Source: systemd.exec(5) of systemd 254, EnvironmentFile.

A value consists of any number of quoted parts, followed by unquoted text up to the end of the line. In that text,
quotes and `#` are ordinary characters. Variables are not expanded.
"""

from __future__ import annotations

import re

from msgspec import Struct

_NAME = re.compile(r"[A-Za-z_][A-Za-z0-9_]*")
_QUOTED = r"""'(?P<single>[^']*)(?P<single_end>'?)|"(?P<double>(?:[^"\\]|\\.?)*)(?P<double_end>"?)"""
_QUOTED_PART = re.compile(rf"[ \t]*(?:{_QUOTED})", re.DOTALL)
_UNQUOTED_PART = re.compile(r"(?:[^\\\n]|\\.?)*", re.DOTALL)
_LINE_START = re.compile(r"\s*(?:[#;][^\n]*|(?P<name>[^=\n]*)(?P<equals>=?))", re.ASCII)
_NOT_PASSABLE = re.compile("[\0\udc80-\udcff]")


class Assignment(Struct, frozen=True):
    name: str
    value: str
    place: str
    """The file and the line, as `FILE:LINE`."""


class Parsed(Struct, frozen=True):
    assignments: tuple[Assignment, ...] = ()
    mistakes: tuple[str, ...] = ()
    """One sentence for each line that is ignored, or that probably does not do what its author meant."""


def parse(text: str, source: str) -> Parsed:
    """Return the assignments in their order. `text` has "\\n" as its line end, and `source` names the file."""
    assignments, mistakes = [], []
    position, line, counted = 0, 1, 0
    while position < len(text):
        start = _LINE_START.match(text, position)
        assert start is not None
        position = start.end()
        if not start["name"] and not start["equals"]:
            continue
        line, counted = line + text.count("\n", counted, start.start("name")), start.start("name")
        name, place = start["name"].rstrip(" \t"), f"{source}:{line}"
        if not start["equals"]:
            mistakes.append(f"{place}: the line is ignored: expected NAME=VALUE")
            continue
        value, position, doubt = _value(text, position)
        if not _NAME.fullmatch(name):
            expected = "NAME=VALUE without `export`" if name.startswith("export") else "a variable's name before `=`"
            mistakes.append(f"{place}: the line is ignored: expected {expected}")
        elif _NOT_PASSABLE.search(value):
            mistakes.append(f"{place}: {name} is ignored: its value is not UTF-8 text")
        else:
            assignments.append(Assignment(name, value, place))
            mistakes += [f"{place}: {name} {doubt}"] if doubt else []
    return Parsed(tuple(assignments), tuple(mistakes))


def _value(text: str, position: int) -> tuple[str, int, str]:
    """Return the value that begins at `position`, the position of its end, and what is doubtful about it or ""."""
    value, doubt = "", ""
    while quoted := _QUOTED_PART.match(text, position):
        position = quoted.end()
        value += quoted["single"] or re.sub(r'\\(?:\n|\Z|(["\\`$]))', r"\1", quoted["double"] or "")
        if not (quoted["single_end"] or quoted["double_end"]):
            doubt = "lacks its closing quote, so its value includes the rest of the file"
    rest = _UNQUOTED_PART.match(text, position)
    assert rest is not None
    if re.search(r"[ \t]#", rest[0]):
        doubt = "has a comment on its line, which becomes part of the value"
    # Each match is an escaped character, or the blanks at the end. Escaped blanks stay.
    value += re.sub(r"\\(?:\n|\Z|(.))|(?<![ \t])[ \t]+\Z|(?<=\\[ \t])[ \t]+\Z", r"\1", rest[0].lstrip(" \t"))
    return value, rest.end(), doubt
