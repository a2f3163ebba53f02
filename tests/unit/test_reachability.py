# SPDX-License-Identifier: GPL-2.0-or-later
"""The search of a directed graph returns each vertex once, the nearest first."""

import pytest

from ha.lib.reachability import reachable

GRAPH = {"a": ["b", "c"], "b": ["d"], "c": ["d"], "d": ["b"], "e": ["a"]}


@pytest.mark.parametrize(
    ("starts", "found"),
    [("", ""), ("x", "x"), ("a", "abcd"), ("d", "db"), ("cbc", "cbd")],
    ids=["no start", "no successor", "two ways to one vertex", "a cycle", "a repeated start"],
)
def test_each_reachable_vertex_is_found_once(starts, found):
    assert reachable(starts, GRAPH) == list(found)
