# SPDX-License-Identifier: GPL-2.0-or-later
"""The exception that the client API raises."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator, Sequence

from ha.lib.errors import Error


class ClientError(Error):
    """A request failed. `code` is the exit code of the command, and `Error` describes the message and `remedy`."""

    def __init__(self, code: int, text: str, remedy: str = "") -> None:
        super().__init__(text, remedy)
        self.code = code

    @classmethod
    @contextlib.contextmanager
    def wrapping(cls, kind: type[Exception], code: int | None = None, prefix: str = "") -> Iterator[None]:
        """Turn an exception of this kind into this error, with its message after `prefix`, and with its remedy.

        The default `code` is the exception's `rc`, which a refusal of the CIB has.
        """
        try:
            yield
        except kind as error:
            raise cls(getattr(error, "rc", 1) if code is None else code, f"{prefix}{error}") from error


class SourceError(ClientError):
    """The CIB cannot be read or changed."""


def caused_by(causes: Sequence[ClientError], text: str, remedy: str = "", *, code: int | None = None) -> ClientError:
    """Return an error whose `text` quotes other errors. It keeps their remedies, and by default the first code."""
    return ClientError(causes[0].code if code is None else code, text, remedy).quoting(each.remedy for each in causes)
