# SPDX-License-Identifier: GPL-2.0-or-later
"""Which sets of nodes may act as the cluster, with weights and without."""

from __future__ import annotations

from itertools import combinations

import pytest
from hypothesis import given
from hypothesis import strategies as st

from ha.ccm.model.quorum import Facts, Majority, TwoNode, choose, votes_of

NOTHING = Facts(complete=False, last_man=False, others_ended=False)


@pytest.mark.parametrize(
    ("weights", "members", "quorate"),
    [
        ({}, "abc", True),
        ({}, "ab", False),
        ({"a": 2}, "ab", True),
        ({"a": 2}, "bcd", True),
        ({"a": 2}, "cd", False),
        ({"a": 3}, "bcd", False),
        ({"b": 0, "c": 0, "d": 0}, "a", True),
        ({"a": 0}, "bc", True),
    ],
)
def test_quorum_needs_more_than_half_of_the_weight(weights: dict[str, int], members: str, quorate: bool) -> None:
    assert choose(votes_of("abcd", weights)).quorate(members, NOTHING) is quorate


@given(st.lists(st.integers(0, 5), min_size=1, max_size=6).filter(any))
def test_of_two_disjoint_sets_one_at_most_is_quorate(given_weights: list[int]) -> None:
    names = "abcdef"[: len(given_weights)]
    quorum = Majority(dict(zip(names, given_weights, strict=True)))
    sets = [set(chosen) for size in range(len(names) + 1) for chosen in combinations(names, size)]
    quorate = [members for members in sets if quorum.quorate(members, NOTHING)]
    assert all(one & other for one in quorate for other in quorate)


def test_weights_of_unknown_nodes_and_all_zero_weights_are_refused() -> None:
    with pytest.raises(ValueError, match="ghost"):
        votes_of("abc", {"ghost": 2})
    with pytest.raises(ValueError, match="at least one of them above 0"):
        votes_of("ab", {"a": 0, "b": 0})


def test_the_two_node_rule_applies_only_with_one_vote_each() -> None:
    assert isinstance(choose(votes_of("ab", {})), TwoNode)
    weighed = choose(votes_of("ab", {"a": 2}))
    assert weighed.quorate("a", NOTHING)
    assert not weighed.quorate("b", Facts(complete=True, last_man=True, others_ended=True))
