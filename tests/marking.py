# SPDX-License-Identifier: GPL-2.0-or-later
"""Gives a marker to most cases of a test, so that the remaining sample runs more often.

As a plugin, this module implements the marker `heavy_repeats`.
"""

from __future__ import annotations

from collections.abc import Collection, Generator, Iterable

import pytest


def marked(marker: pytest.MarkDecorator, values: Iterable[object], *, but: Collection[object]) -> list[object]:
    """Return the values for `parametrize`, each with the marker unless it is in `but`."""
    values = list(values)
    assert all(each in values for each in but), "the sample has a value that is not a case"
    return [each if each in but else pytest.param(each, marks=marker) for each in values]


@pytest.hookimpl(wrapper=True)
def pytest_pycollect_makeitem() -> Generator[None, object, object]:
    """Mark the repeats of a test as heavy. This hook sees all its cases, whichever the command line selects."""
    made = yield
    if isinstance(made, list) and len(made) > 1 and (marker := made[0].get_closest_marker("heavy_repeats")):
        ids = [case.callspec.id for case in made]
        sample = marker.args or ids[:1]
        if unknown := sorted(set(sample) - set(ids)):
            pytest.fail(f"heavy_repeats: {made[0].originalname} has no case {', '.join(unknown)}", pytrace=False)
        for case in made:
            if case.callspec.id not in sample:
                case.add_marker(pytest.mark.heavy)
    return made
