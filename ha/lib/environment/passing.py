# SPDX-License-Identifier: GPL-2.0-or-later
"""Passes a file's values to a program, also in a locale that lacks some of their characters."""

from __future__ import annotations

import os
from collections.abc import Mapping


def passable(text: str) -> str:
    """Return a text with which Python can start a program. If the locale cannot encode it, the program gets UTF-8."""
    try:
        os.fsencode(text)
    except UnicodeEncodeError:
        return os.fsdecode(text.encode(errors="surrogateescape"))
    return text


def passable_environment(variables: Mapping[str, str]) -> dict[str, str]:
    return {name: passable(value) for name, value in variables.items()}
