# SPDX-License-Identifier: GPL-2.0-or-later
"""The search for the largest fully connected set, compared with brute force."""

from __future__ import annotations

import itertools

import pytest
from hypothesis import given
from hypothesis import strategies as st

from ha.ccm.core.clique import BRANCHES_LIMIT, _Search, broken_links, fully_connected, partition

NODES = "abcdefgh"
PAIRS = list(itertools.combinations(NODES, 2))


def by_trying_all(broken: set[tuple[str, str]]) -> tuple[str, ...]:
    for size in range(len(NODES), 0, -1):
        for group in itertools.combinations(NODES, size):
            if not any(pair in broken for pair in itertools.combinations(group, 2)):
                return group
    return ()


def hearing(broken: set[tuple[str, str]]) -> dict[str, frozenset[str]]:
    """Return the peers that each node receives. Each broken pair fails in one direction, alternating by pair."""
    deaf = {pair if index % 2 else pair[::-1] for index, pair in enumerate(sorted(broken))}
    return {node: frozenset(other for other in NODES if (node, other) not in deaf) for node in NODES}


@given(st.sets(st.sampled_from(PAIRS)))
def test_the_largest_set_is_chosen_and_seniority_breaks_ties(broken: set[tuple[str, str]]) -> None:
    assert fully_connected(NODES, hearing(broken)) == by_trying_all(broken)


@given(st.sets(st.sampled_from(PAIRS)), st.sampled_from(NODES))
def test_partition_returns_disjoint_connected_sets_with_the_nodes_own_last(
    broken: set[tuple[str, str]], node: str
) -> None:
    groups = partition(NODES, hearing(broken), node)
    members = [member for group in groups for member in group]
    assert len(set(members)) == len(members)
    assert node in groups[-1]
    for group in groups:
        assert not any(pair in broken for pair in itertools.combinations(sorted(group), 2))


@pytest.mark.parametrize("size", [32, 128])
def test_many_nodes_with_many_broken_links_end_in_a_connected_set(size: int) -> None:
    nodes = [f"n{number:03}" for number in range(size)]

    def connected(one: str, other: str) -> bool:
        low, high = sorted((int(one[1:]), int(other[1:])))
        return (low * 7 + high * 13) % 5 != 0

    group = fully_connected(nodes, {a: frozenset(b for b in nodes if connected(a, b)) for a in nodes})
    assert all(connected(one, other) for one, other in itertools.combinations(group, 2))


@pytest.mark.parametrize("share", [5, 3, 2])
def test_many_partly_reported_deaths_need_little_search(share: int) -> None:
    """A quarter of 128 nodes is dead. Each death has been reported by a half, a third or a fifth of the others."""
    nodes = [f"n{number:03}" for number in range(128)]
    dead = nodes[-32:]
    hears = {
        node: frozenset(nodes) - {lost for number, lost in enumerate(dead) if (rank * 7 + number * 3) % share == 0}
        for rank, node in enumerate(nodes[:-32])
    } | {node: frozenset(nodes) for node in dead}
    search = _Search(broken_links(nodes, hears))
    assert search.best((1 << len(nodes)) - 1) == (1 << 96) - 1
    assert search._branches < BRANCHES_LIMIT // 5
