# SPDX-License-Identifier: GPL-2.0-or-later
"""Finds the valid word that a misspelt one probably means."""

from __future__ import annotations

from collections.abc import Iterable
from difflib import get_close_matches

from ha.lib.errors import with_remedy

MAX_WORD_CHARACTERS = 100
"""Comparing takes quadratic time, and a longer text is not a misspelt name."""
SIMILAR = 0.6
VERY_SIMILAR = 0.8
"""For names that users may also invent: only a name this close to a known one counts as a typo."""


def nearest(word: str, valid: Iterable[str], similarity: float = SIMILAR) -> str:
    """Return the valid word that is most like `word`, or "" if none is. Case, `_` and `-` make no difference."""
    if len(word) > MAX_WORD_CHARACTERS:
        return ""
    by_folded = {_fold(each): each for each in sorted(valid, reverse=True)}
    if _fold(word) in by_folded:
        return by_folded[_fold(word)]
    matches = get_close_matches(_fold(word), by_folded, n=1, cutoff=similarity)
    return by_folded[matches[0]] if matches else ""


def did_you_mean(suggestion: str) -> str:
    """Return the remedy that offers the suggested word, or "" if there is none."""
    return f"did you mean {suggestion!r}?" if suggestion else ""


def with_suggestion(text: str, suggestion: str) -> str:
    """Return the message `text`, followed by the suggested word if there is one."""
    return with_remedy(text, did_you_mean(suggestion))


def _fold(word: str) -> str:
    return word.lower().replace("_", "-")
