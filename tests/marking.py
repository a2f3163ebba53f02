# SPDX-License-Identifier: GPL-2.0-or-later
"""Gives a marker to most cases of a test, so that the remaining sample runs more often."""

from __future__ import annotations

from collections.abc import Collection, Iterable

import pytest


def marked(marker: pytest.MarkDecorator, values: Iterable[object], *, but: Collection[object]) -> list[object]:
    """Return the values for `parametrize`, each with the marker unless it is in `but`."""
    values = list(values)
    assert all(each in values for each in but), "the sample has a value that is not a case"
    return [each if each in but else pytest.param(each, marks=marker) for each in values]
