# SPDX-License-Identifier: GPL-2.0-or-later
"""The phrases that the findings of a drill share."""

from __future__ import annotations

from collections.abc import Sequence

MAX_NAMED = 5
ROLLING = "a difference does not count while a roll is unfinished"


def cannot_start(resource: str, node: str, cause: str) -> str:
    return f"{resource} could not start on {node}: {cause}"


def then_again(remedy: str, resource: str = "") -> str:
    return f"{remedy}; then check again: ha resource drill {resource}".rstrip()


def first_few(phrases: Sequence[str]) -> str:
    more = len(phrases) - MAX_NAMED
    return ", ".join(phrases[:MAX_NAMED]) + (f", and {more} more" if more > 0 else "")
