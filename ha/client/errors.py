# SPDX-License-Identifier: GPL-2.0-or-later
"""The exception that the client API raises."""

from __future__ import annotations

from collections.abc import Sequence


class ClientError(Exception):
    """A request failed. `str()` is the whole message for the operator, and `code` is the exit code of the command.

    The message is `text`, a semicolon and `remedy`. If `text` ends with a space or a newline, it is its own separator.
    """

    def __init__(self, code: int, text: str, remedy: str = "") -> None:
        super().__init__(f"{text}; {remedy}" if remedy and not text[-1:].isspace() else f"{text}{remedy}")
        self.code = code
        self.remedy = remedy
        """What the operator can do, with one line for each remedy. Empty if none is known."""


class SourceError(ClientError):
    """The CIB cannot be read or changed."""


def caused_by(causes: Sequence[ClientError], text: str, remedy: str = "", *, code: int | None = None) -> ClientError:
    """Return an error whose `text` quotes other errors. It keeps their remedies, and by default the first code."""
    error = ClientError(causes[0].code if code is None else code, text, remedy)
    error.remedy = "\n".join(dict.fromkeys(each.remedy for each in (*causes, error) if each.remedy))
    return error
