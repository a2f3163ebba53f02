# SPDX-License-Identifier: GPL-2.0-or-later
"""Command lines and help texts by argparse, where its own ways do not serve. Its own formatter is made for each option
that is added, and imports a module to ask for the terminal's width each time: a quarter of a small tool's start."""

from __future__ import annotations

import argparse
import os
import sys
from collections.abc import Iterable, Iterator
from typing import Any

DEFAULT_COLUMNS = 80
argparse._ = str  # type: ignore[attr-defined]
"""Its own words stay English, as ours are. It would look for translations, which Python does not come with, and load
`locale` for it: a twentieth of a small tool's start."""


class _NoColours:
    def __getattr__(self, part: str) -> str:
        return ""


class Help(argparse.HelpFormatter):
    """As wide as the terminal, or as COLUMNS says, and without colours."""

    _theme = _NoColours()
    _decolor = str

    def __init__(self, prog: str) -> None:
        super().__init__(prog, width=_columns() - 2)

    def _set_color(self, *_: object, **__: object) -> None:
        """Python 3.14 loads its colours here, which takes longer than all else that a small tool does."""


class Parser(argparse.ArgumentParser):
    """Takes the word after an option for its value, as getopt does, also one that looks like an option: agents say
    `-v -INFINITY`, which argparse refuses."""

    def parse_known_args(self, args: Any = None, namespace: Any = None) -> Any:
        return super().parse_known_args(list(self._joined(sys.argv[1:] if args is None else args)), namespace)

    def _joined(self, words: Iterable[str]) -> Iterator[str]:
        left = iter(words)
        for word in left:
            if word == "--":
                yield from (word, *left)
                return
            option = self._option_string_actions.get(word)
            value = next(left, None) if option is not None and option.nargs is None else None
            if value is None:
                yield word
            elif value.startswith("-"):
                yield f"{word}={value}"
            else:
                yield from (word, value)


def _columns() -> int:
    given = os.environ.get("COLUMNS", "")
    if given.isdecimal() and int(given):
        return int(given)
    try:
        return os.get_terminal_size(1).columns or DEFAULT_COLUMNS
    except OSError:
        return DEFAULT_COLUMNS
