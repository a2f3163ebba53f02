# SPDX-License-Identifier: GPL-2.0-or-later
"""Which workers restart together with one that died."""

import pytest

from ha.rmd.core.dependants import dependants_of


@pytest.mark.parametrize(
    ("died", "expected"),
    [("a", ("d", "c", "b")), ("b", ("d", "c")), ("c", ("d", "b")), ("d", ()), ("e", ())],
)
def test_transitive_dependants_are_restarted_the_latest_first(died: str, expected: tuple[str, ...]) -> None:
    restart_with = {
        "a": frozenset[str](), "b": frozenset({"a", "c"}), "c": frozenset({"b"}), "d": frozenset({"c", "a"}),
        "e": frozenset[str](),
    }  # fmt: skip
    assert dependants_of(died, restart_with) == expected
