# SPDX-License-Identifier: GPL-2.0-or-later
"""The exception that the client API raises."""

from __future__ import annotations


class ClientError(Exception):
    """A request failed. The text is a sentence for the operator, and `code` is the exit code of the command."""

    def __init__(self, code: int, text: str) -> None:
        super().__init__(text)
        self.code = code


class SourceError(ClientError):
    """The CIB cannot be read or changed."""
