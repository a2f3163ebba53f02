# SPDX-License-Identifier: GPL-2.0-or-later
"""Parses an environment file as systemd does. Source: systemd.exec(5) of systemd 254, EnvironmentFile.

A value consists of any number of quoted parts, followed by unquoted text up to the end of the line. In that text,
quotes and `#` are ordinary characters. Variables are not expanded.

People write such a file as a shell script. So in a file that systemd does not read, two forms mean what they do in sh:
`export` before an assignment, and a comment after the value.
"""

from __future__ import annotations

import re

from msgspec import Struct

_NAME = re.compile(r"[A-Za-z_][A-Za-z0-9_]*")
_QUOTED = r"""'(?P<single>[^']*)(?P<single_end>'?)|"(?P<double>(?:[^"\\]|\\.?)*)(?P<double_end>"?)"""
_QUOTED_PART = re.compile(rf"[ \t]*(?:{_QUOTED})", re.DOTALL)
_UNQUOTED_PART = re.compile(r"(?:[^\\\n]|\\.?)*", re.DOTALL)
_LINE_START = re.compile(r"\s*(?:[#;][^\n]*|(?P<name>[^=\n]*)(?P<equals>=?))", re.ASCII)
_COMMENT = r"(?:(?<![ \t\xa0])|(?<=\\.))[ \t\xa0]++(?P<comment>#[^\n]*)"
"""Matches a comment from the first blank before it. Text that is pasted from a web page has no-break spaces there."""
_BEFORE_COMMENT = re.compile(rf"""(?>\\.|'[^'\n]*'|"(?:[^"\\\n]|\\.)*"|[^\\\n])*?(?={_COMMENT})""", re.DOTALL)
"""Matches unquoted text up to a comment. The text may be a command line, in whose quotes `#` begins none."""
_EXPORT = re.compile(r"export[ \t]+")
_EXPANSION = re.compile(r"""(?>'[^']*'|\\.|"(?:[^"\\$`]|\\.)*"?|[^$`])*+[$`]""", re.DOTALL)
"""Matches a value up to the first `$` or backquote that a shell would act on."""
_SECOND_ASSIGNMENT = re.compile(rf"""(?:'[^']*'|"[^"]*"|[^\s'"])*[ \t]+{_NAME.pattern}=""")
_ONLY_ASSIGNMENTS = re.compile(r"[\w/][\w/.:-]*(?:[ \t]+[A-Z_][A-Z0-9_]*=[^\s=]+)+[ \t]*")
"""Matches the value in `E=1 F=2`, but not the options of a command, as in `ssh -o Port=22`."""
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


class _Value(Struct, frozen=True):
    text: str
    written: str
    """The value with its quotes and backslashes."""
    end: int
    """The position after the value and its comment."""
    doubt: str
    """Why the value is probably not what its author meant, or ""."""


def parse(text: str, source: str, *, with_shell_forms: bool = False) -> Parsed:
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
        export = _EXPORT.match(name) if with_shell_forms else None
        name = name[export.end() :] if export else name
        if not start["equals"]:
            if not (export and all(map(_NAME.fullmatch, name.split()))):  # every variable is exported anyway
                mistakes.append(f"{place}: the line is ignored: expected NAME=VALUE")
            continue
        value = _value(text, position, with_shell_forms=with_shell_forms)
        position = value.end
        if not _NAME.fullmatch(name):
            expected = "NAME=VALUE without `export`" if _EXPORT.match(name) else "a variable's name before `=`"
            mistakes.append(f"{place}: the line is ignored: expected {expected}")
        elif _NOT_PASSABLE.search(value.text):
            mistakes.append(f"{place}: {name} is ignored: its value is not UTF-8 text")
        elif export and (reason := _why_only_for_a_shell(value.written)):
            mistakes.append(f"{place}: {name} is ignored: {reason}")
        else:
            assignments.append(Assignment(name, value.text, place))
            doubt = value.doubt or (_doubt_without_export(name, value.written) if with_shell_forms else "")
            mistakes += [f"{place}: {name} {doubt}"] if doubt else []
    return Parsed(tuple(assignments), tuple(mistakes))


def _why_only_for_a_shell(written: str) -> str:
    """Return why the value of an `export` line would be wrong if it were taken as it is written, or ""."""
    if _EXPANSION.match(written):
        return "nothing is expanded here; write the value itself, in single quotes if it has `$` or a backquote"
    if _SECOND_ASSIGNMENT.match(written):
        return "its line sets several variables; give each its own line"
    return ""


def _doubt_without_export(name: str, written: str) -> str:
    """Return why a value was probably written for a shell, or "".

    A password may have `$` anywhere, so only a variable's own name counts, as in `PATH=$PATH:/opt/bin`.
    """
    if _EXPANSION.match(written) and re.search(rf"\$\{{?{name}\b", written):
        return f"contains ${name} as text, because nothing is expanded here; write the whole value"
    if _ONLY_ASSIGNMENTS.fullmatch(written):
        return "has the rest of its line as its value; give each variable its own line, or quote the value"
    return ""


def _value(text: str, start: int, *, with_shell_forms: bool) -> _Value:
    """Return the value that begins at `start`. With `with_shell_forms`, a blank and `#` end it."""
    value, doubt, position = "", "", start
    while quoted := _QUOTED_PART.match(text, position):
        position = quoted.end()
        value += quoted["single"] or re.sub(r'\\(?:\n|\Z|(["\\`$]))', r"\1", quoted["double"] or "")
        if not (quoted["single_end"] or quoted["double_end"]):
            doubt = "lacks its closing quote, so its value includes the rest of the file"
    if with_shell_forms and (rest := _BEFORE_COMMENT.match(text, position)):
        end = rest.end("comment")
        if re.match(r"#+[^\s#]", rest["comment"]):  # it may be the rest of a password
            doubt = "ends before `#`; quote the value if the rest belongs to it, or else put a space after `#`"
    else:
        rest = _UNQUOTED_PART.match(text, position)
        assert rest is not None
        end = rest.end()
        if not with_shell_forms and re.search(r"[ \t]#", rest[0]):
            doubt = "has a comment on its line, which becomes part of the value"
    if with_shell_forms and "\u00a0" in rest[0]:
        doubt = doubt or "has a no-break space (U+00A0); type a space, or quote the value if you mean that character"
    # Each match is an escaped character, or the blanks at the end. Escaped blanks stay.
    value += re.sub(r"\\(?:\n|\Z|(.))|(?<![ \t])[ \t]+\Z|(?<=\\[ \t])[ \t]+\Z", r"\1", rest[0].lstrip(" \t"))
    return _Value(value, text[start : rest.end()], end, doubt)
