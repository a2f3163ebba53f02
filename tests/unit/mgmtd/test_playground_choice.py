# SPDX-License-Identifier: GPL-2.0-or-later
"""Which node of a playground mgmtd reads from."""

import pytest

from ha.mgmtd.playground.choice import best_node
from ha.playground.faults import of_node

NAMES = ("n1", "n2", "n3")
N1_ISOLATED = {("n1", "n2"), ("n3", "n1")}


@pytest.mark.parametrize(
    ("power", "cuts", "quorate", "current", "chosen"),
    [
        ("on on on", (), "n1 n2 n3", "n2", "n2"),
        ("off on on", (), "n1 n2 n3", "n1", "n2"),
        ("frozen on on", (), "n1 n2 n3", "n1", "n2"),
        ("on on on", N1_ISOLATED, "n1 n2 n3", "n1", "n2"),  # n1 has not noticed yet
        ("on on on", (), "n3", "n1", "n3"),
        ("off on on", (), "", "n3", "n3"),
        ("off off on", (), "", "n1", "n3"),
        ("off off off", (), "", "n2", "n2"),
    ],
)
def test_a_running_node_of_the_majority_is_chosen_and_kept(power, cuts, quorate, current, chosen):
    nodes = [of_node(name, state, NAMES, cuts) for name, state in zip(NAMES, power.split(), strict=True)]
    assert best_node(nodes, current, quorate.split().__contains__) == chosen


def test_only_the_minority_counts_as_partitioned():
    nodes = [of_node(name, "on", NAMES, N1_ISOLATED) for name in NAMES]
    assert [(node.partitioned, node.cut_from) for node in nodes] == [
        (True, ("n2", "n3")), (False, ("n1",)), (False, ("n1",)),
    ]  # fmt: skip
