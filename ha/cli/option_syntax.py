# SPDX-License-Identifier: GPL-2.0-or-later
"""The syntax of Pacemaker's command lines, which is that of GLib's option parser.

Problem. Agents build command lines from variables that may be unset, quoted or not. Pacemaker accepts many such lines
that argparse rejects, and an agent's author never notices them.

Rule. This module decides what each word is. argparse only converts the values and stores them.

* An option that needs a value takes the next word, even an empty one or one that starts with a dash.
* An optional value is the next word, unless that starts with a dash.
* Short options may be joined, and the first one with a value takes the rest of the word. Unlike in Pacemaker, the
  value in `-v=1` is 1, as it was in earlier releases.
* A switch ignores the value in `--switch=value`.
* Of repeated options, the last one counts, and the values of the others are not checked.
* A word that belongs to no option is ignored, unless the tool takes or refuses such words.
"""

from __future__ import annotations

import argparse
import re
import sys
from collections import deque
from collections.abc import Iterable, Iterator
from typing import Any, NamedTuple

from ha.cli.render.help import Help
from ha.lib.escaping import printable

_LITERAL = "\0"
"""Precedes each value that argparse gets, so that it takes none for an option. No real argument can contain it."""


class _Option(NamedTuple):
    """One option on a command line."""

    action: argparse.Action
    spelling: str
    value: str | None


class Parser(argparse.ArgumentParser):
    """An argument parser with Pacemaker's syntax. `refuses_surplus` rejects a word that belongs to no option."""

    def __init__(self, *, refuses_surplus: bool = False, **more: Any) -> None:
        super().__init__(formatter_class=Help, **more)
        self._refuses_surplus = refuses_surplus
        self._alternatives: frozenset[str] = frozenset()

    def add_root(self) -> None:
        self.add_argument("--root", help="the node's root directory (default: HA_ROOT, else this machine's own)")

    def set_alternatives(self, destinations: Iterable[str]) -> None:
        """Name the options that replace each other, such as a tool's commands. Only the last one given counts."""
        self._alternatives = frozenset(destinations)

    def parse_known_args(self, args: Any = None, namespace: Any = None) -> Any:
        options, operands, unknown = self._split(deque(sys.argv[1:] if args is None else args))
        words = []
        if self._get_positional_actions():
            words = [_LITERAL + operand for operand in operands]
        elif self._refuses_surplus:
            unknown += map(repr, operands)
        elif any(operands) and not unknown and sys.stderr.isatty():  # agents read a value from `2>&1`
            ignored = " ".join(repr(operand) for operand in operands if operand)
            print(f"{self.prog}: ignoring what belongs to no option: {ignored}", file=sys.stderr)
        for option in self._without_replaced(options):
            words += [option.spelling] if option.value is None else [option.spelling, _LITERAL + option.value]
        parsed, surplus = super().parse_known_args(words, namespace)
        return parsed, [printable(word.removeprefix(_LITERAL)) for word in (*unknown, *surplus)]

    def _get_value(self, action: argparse.Action, arg_string: str) -> Any:
        return super()._get_value(action, arg_string.removeprefix(_LITERAL))

    def _split(self, words: deque[str]) -> tuple[list[_Option], list[str], list[str]]:
        """Return (options, words that belong to no option, unknown options). Exits if an abbreviation is ambiguous."""
        options: list[_Option] = []
        operands: list[str] = []
        unknown: list[str] = []
        while words:
            word = words.popleft()
            if word == "--":
                return options, [*operands, *words], unknown
            if self._is_operand(word):
                operands.append(word)
                continue
            for spelling, attached in self._long_option(word) if word.startswith("--") else self._short_options(word):
                if (action := self._option_string_actions.get(spelling)) is None:
                    unknown.append(word)
                    break
                options.append(_Option(action, spelling, _take_value(action, attached, words)))
        return options, operands, unknown

    def _is_operand(self, word: str) -> bool:
        if word == "-" or not word.startswith("-"):
            return True
        return bool(self._get_positional_actions() and re.fullmatch(r"-\d+", word))

    def _long_option(self, word: str) -> Iterator[tuple[str, str | None]]:
        """Yield the full spelling of a long option, which may be abbreviated, and the value after its `=`."""
        spelling, equals, value = word.partition("=")
        if spelling not in self._option_string_actions:
            matches = [match[1] for match in self._get_option_tuples(spelling)]
            if len(matches) > 1:
                self.error(printable(f"ambiguous option: {spelling} could match {', '.join(matches)}"))
            spelling = matches[0] if matches else spelling
        yield spelling, value if equals else None

    def _short_options(self, word: str) -> Iterator[tuple[str, str | None]]:
        """Yield the spelling of each option in a word such as `-qnNAME`, and the value that is attached to it."""
        for end, letter in enumerate(word[1:], start=2):
            action = self._option_string_actions.get(f"-{letter}")
            if action is not None and action.nargs != 0:
                yield f"-{letter}", word[3:] if word.startswith(f"-{letter}=") else word[end:] or None
                return
            yield f"-{letter}", None

    def _without_replaced(self, options: list[_Option]) -> list[_Option]:
        """Return the options that no later one replaces. Those that count or collect their values all stay."""
        last: dict[object, _Option] = {}
        for position, option in enumerate(options):
            key: object = position
            if option.action.dest in self._alternatives:
                key = self._alternatives
            elif isinstance(option.action, argparse._StoreAction):
                key = option.action.dest
            last.pop(key, None)
            last[key] = option
        return list(last.values())


def _take_value(action: argparse.Action, attached: str | None, following: deque[str]) -> str | None:
    """Return the option's value, if it has one. A value that is a word of its own is removed from `following`."""
    if action.nargs == 0:
        return None
    if attached is not None or not following:
        return attached
    if action.nargs == argparse.OPTIONAL and following[0].startswith("-"):
        return None
    return following.popleft()
