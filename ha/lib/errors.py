# SPDX-License-Identifier: GPL-2.0-or-later
"""The base of the exceptions that carry their remedy as a field, so that no program has to find it in the message."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Self


class Error(Exception):
    """A failure that the operator gets to see. `str()` is the whole message: `text`, and then `remedy`."""

    def __init__(self, text: str, remedy: str = "") -> None:
        super().__init__(with_remedy(text, remedy))
        self.text = text
        self._remedy = remedy

    @property
    def remedy(self) -> str:
        """What the operator can do, with one line for each remedy. Empty if none is known.

        An error without a remedy of its own has that of the error that it was raised from.
        """
        return self._remedy or remedy_of(self.__cause__)

    @remedy.setter
    def remedy(self, remedy: str) -> None:
        self._remedy = remedy

    def quoting(self, remedies: Iterable[str]) -> Self:
        """Add the remedies that the message contains already, as a list of mistakes does. Return this error."""
        lines = (line for remedy in (*remedies, self._remedy) for line in remedy.splitlines())
        self._remedy = "\n".join(dict.fromkeys(lines))
        return self

    def __reduce__(self) -> tuple[object, ...]:
        """Let the error pass to another process. Its cause stays behind, so the remedy becomes its own."""
        return Exception.__new__, (type(self), *self.args), {**vars(self), "_remedy": self.remedy}


class Mistakes(Error, ValueError):
    """A file cannot be used. `problems` has a message for each mistake, and `remedy` has all their remedies."""

    def __init__(self, problems: Iterable[str | Error]) -> None:
        self.mistakes = tuple(Error(each) if isinstance(each, str) else each for each in problems)
        self.problems = tuple(map(str, self.mistakes))
        super().__init__("\n".join(self.problems))
        self.quoting(each.remedy for each in self.mistakes)


def with_remedy(text: str, remedy: str) -> str:
    """Return `text`, a semicolon and `remedy`. If `text` ends with a space or a newline, it is its own separator."""
    return f"{text}; {remedy}" if remedy and not text[-1:].isspace() else f"{text}{remedy}"


def remedy_of(error: BaseException | None) -> str:
    """Return the remedy of any exception, or else of the one that it was raised from, or else ""."""
    return "" if error is None else getattr(error, "remedy", "") or remedy_of(error.__cause__)
