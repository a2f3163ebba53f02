# SPDX-License-Identifier: GPL-2.0-or-later
"""Escaping of control characters in logs and in output for people.

Names, values and agents' messages come from users. Printed raw, a newline in one forges a line of the report, and an
escape sequence or a bidirectional override changes what the terminal shows. Output that programs read (XML, JSON, the
bare value of --quiet) is not escaped here.
"""

import unicodedata

_JOINERS = "\u200c\u200d"
"""Invisible, but part of the spelling of Persian and Indic words and of emoji."""


def printable(text: str) -> str:
    r"""Return `text` as one line, with each control or invisible character written as an escape: \n, \x9b, \u202e.

    Backslashes stay as they are, so escaping twice gives the same result as escaping once.
    """
    if text.isprintable():
        return text
    return "".join(c if _is_harmless(c) else c.encode("unicode_escape").decode("ascii") for c in text)


def printable_columns(line: str) -> str:
    """Like `printable`, but keep tabs: for a line whose columns they separate."""
    return "\t".join(map(printable, line.split("\t")))


def printable_lines(text: str) -> str:
    """Like `printable`, but keep newlines and tabs: for text of several lines, such as an agent's output."""
    return "\n".join(map(printable_columns, text.replace("\r\n", "\n").split("\n")))


def _is_harmless(character: str) -> bool:
    return character.isprintable() or character in _JOINERS or unicodedata.category(character) == "Zs"
