# SPDX-License-Identifier: GPL-2.0-or-later
"""Mistakes in a YAML file, and where they are."""

from __future__ import annotations

import re
from collections.abc import Iterable

from msgspec import Struct

from ha.config.spelling import did_you_mean, nearest
from ha.lib.errors import with_remedy
from ha.lib.escaping import printable
from ha.lib.saved_text import ConfigError

MAX_MISTAKES = 20
"""Reading a file stops after this many mistakes."""
_SHOWN_CHARACTERS = 80
_NAME_BEFORE_VALUE = re.compile(r"\s*+([^\s:=]++)(?:\s*+[:=]|\s)(?=\s*+\S)")


class Place(Struct, frozen=True):
    """A key in a file. `line` counts from 1 and is 0 if unknown; `key` is a path such as `resources.vip.params.ip`."""

    source: str
    line: int = 0
    key: str = ""

    def __str__(self) -> str:
        position = f"{self.source}:{self.line}" if self.line else self.source
        return ": ".join(part for part in (position, self.key) if part)


class Mistake(Struct, frozen=True):
    place: Place
    text: str
    remedy: str = ""

    def __str__(self) -> str:
        return printable(": ".join(part for part in (str(self.place), with_remedy(self.text, self.remedy)) if part))


class FormError(ConfigError):
    """The file cannot be used. The text has one line for each of `mistakes`."""

    def __init__(self, *mistakes: Mistake) -> None:
        super().__init__("\n".join(map(str, mistakes)))
        self.quoting(printable(each.remedy) for each in mistakes)
        self.mistakes = mistakes


def shortened(text: str) -> str:
    return text if len(text) <= _SHOWN_CHARACTERS else f"{text[:_SHOWN_CHARACTERS]}..."


def mistyped_pair_name(text: str) -> str:
    """Return the name in a pair that YAML takes as one text, such as `a:1`, `a=1` or `a 1`. Otherwise return ""."""
    found = _NAME_BEFORE_VALUE.match(text)
    return found[1] if found else ""


def without_value(text: str) -> str:
    """Return a mistyped pair without its value, which may be a password. Return any other text as it is."""
    found = _NAME_BEFORE_VALUE.match(text)
    return f"{found[0]}..." if found else text


def quoted(text: str) -> str:
    return f"'{shortened(text)}'"


def suggestion(word: str, known: Iterable[str], *, or_list: bool = True) -> str:
    """Return the remedy for an unknown word: the nearest valid word or, if none is near, all of them."""
    words = list(dict.fromkeys(known))
    if like := nearest(word, words):
        return did_you_mean(like)
    return f"expected one of: {', '.join(words)}" if or_list and words else ""
