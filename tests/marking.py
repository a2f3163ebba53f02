# SPDX-License-Identifier: GPL-2.0-or-later
"""Decides which command first runs a test: `make test`, the gate or the release check.

As a plugin, this module implements the markers `heavy_repeats` and `gate`. The expensive suites leave their tests to
the release check unless they have the marker `gate`, so the gate does not grow with each new test.
"""

from __future__ import annotations

from collections.abc import Collection, Generator, Iterable

import pytest

SUITES_WITH_QUICK_TESTS = ("tests/sim/", "tests/real/")
"""`make test` runs their tests that are not heavy. A heavy one needs the marker `gate` to run in the gate."""
SUITES_WITHOUT_QUICK_TESTS = ("tests/peers/", "tests/machines/")
"""Each of their tests needs that marker to run in the gate."""


def marked(marker: pytest.MarkDecorator, values: Iterable[object], *, but: Collection[object]) -> list[object]:
    """Return the values for `parametrize`, each with the marker unless it is in `but`."""
    values = list(values)
    assert all(each in values for each in but), "the sample has a value that is not a case"
    return [each if each in but else pytest.param(each, marks=marker) for each in values]


@pytest.hookimpl(wrapper=True)
def pytest_pycollect_makeitem() -> Generator[None, object, object]:
    """Add the markers `heavy` and `release`. This hook sees all cases of a test, whichever the command line selects."""
    made = yield
    if isinstance(made, list) and made:
        _mark_repeats_as_heavy(made)
        _leave_to_release_check(made)
    return made


def _mark_repeats_as_heavy(cases: list[pytest.Function]) -> None:
    marker = cases[0].get_closest_marker("heavy_repeats")
    if marker is None:
        return
    sample = _named_by(marker, cases) or cases[:1]
    for case in cases:
        if case not in sample:
            case.add_marker(pytest.mark.heavy)


def _leave_to_release_check(cases: list[pytest.Function]) -> None:
    marker = cases[0].get_closest_marker("gate")
    in_gate = [] if marker is None else _named_by(marker, cases) or cases
    for case in cases:
        if _is_expensive(case) and case not in in_gate:
            case.add_marker(pytest.mark.release)


def _is_expensive(case: pytest.Function) -> bool:
    if case.nodeid.startswith(SUITES_WITH_QUICK_TESTS):
        return case.get_closest_marker("heavy") is not None
    return case.nodeid.startswith(SUITES_WITHOUT_QUICK_TESTS)


def _named_by(marker: pytest.Mark, cases: list[pytest.Function]) -> list[pytest.Function]:
    """Return the cases whose ids are the marker's arguments. An id without a case fails the collection."""
    by_id = {case.callspec.id: case for case in cases if hasattr(case, "callspec")}
    if unknown := sorted(set(marker.args) - set(by_id)):
        pytest.fail(f"{marker.name}: {cases[0].originalname} has no case {', '.join(unknown)}", pytrace=False)
    return [by_id[name] for name in marker.args]
