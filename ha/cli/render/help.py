# SPDX-License-Identifier: GPL-2.0-or-later
"""Adjustments to argparse for the compatible tools: help without colours, and getopt's handling of option values."""

from __future__ import annotations

import argparse
import sys
from collections.abc import Iterable, Iterator
from typing import Any


class _NoColours:
    def __getattr__(self, part: str) -> str:
        return ""


class Help(argparse.HelpFormatter):
    """A help formatter that never uses colours, which argparse does by default since Python 3.14."""

    _theme = _NoColours()
    _decolor = str

    def _set_color(self, *_: object, **__: object) -> None:
        """Do nothing, so that the colourless theme stays in effect."""


class Parser(argparse.ArgumentParser):
    """An argument parser that takes the word after an option as its value even if it starts with a dash, like getopt.

    Agents pass `-v -INFINITY`, which argparse would reject.
    """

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
