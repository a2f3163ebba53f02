# SPDX-License-Identifier: GPL-2.0-or-later
"""When the start of the workers is complete."""

from __future__ import annotations

import pytest

from ha.rmd.core.readiness import Starter, complete_at

BEGUN = 1_000
RUNS = Starter(is_wanted=True, ready_since=1_300)


@pytest.mark.parametrize(
    ("other", "settles", "expected"),
    [
        (Starter(is_wanted=True, ready_since=1_500), True, 1_700),
        (Starter(is_wanted=True, ready_since=1_500), False, 1_500),
        (Starter(is_wanted=True, ready_since=1_500, has_died=True), True, 3_500),
        (Starter(is_wanted=False, ready_since=None), True, 1_500),
        (Starter(is_wanted=True, ready_since=None), True, 61_000),
        (Starter(is_wanted=True, ready_since=60_900, has_died=True), True, 61_000),
    ],
    ids=["the last counts", "a takeover", "has died before", "given up", "never ready", "keeps dying"],
)
def test_the_moment_of_completion(other: Starter, settles: bool, expected: int) -> None:
    assert complete_at([RUNS, other], BEGUN, settles=settles) == expected
