# SPDX-License-Identifier: GPL-2.0-or-later
"""The transition engine under node-action-limit."""

from __future__ import annotations

from tests.unit.te.test_engine import Bench, graph, rsc


def independent(*actions):
    return graph(*((action, ()) for action in actions))


def test_all_kinds_of_operation_share_the_limit_of_their_node():
    bench = Bench()
    on_n1 = rsc(1, "start"), rsc(2, "stop", "B"), rsc(3, "monitor", "C", interval="1000")
    on_n2 = (rsc(number, "start", f"D{number}", "n2") for number in (4, 5, 6))
    assert bench.start(independent(*on_n1, *on_n2), action_limits={"n1": 2}) == [1, 2, 4, 5, 6]
    assert bench.done(4) == []
    assert bench.done(2, ok=False) == [3]


def test_a_migration_counts_on_its_source_and_on_its_target():
    bench = Bench()
    migration = rsc(1, "migrate_to", migrate_source="n1", migrate_target="n2")
    text = independent(migration, rsc(2, "start", "B"), rsc(3, "start", "C", "n2"))
    assert bench.start(text, action_limits={"n1": 1, "n2": 1}) == [1]
    assert bench.done(1) == [2, 3]


def test_an_operation_on_a_remote_node_counts_on_its_connection_host():
    bench = Bench()
    routed = rsc(1, "start", node="r1").replace(" on_node", ' router_node="n1" on_node')
    assert bench.start(independent(routed, rsc(2, "start", "B")), action_limits={"n1": 1}) == [1]
    assert bench.done(1) == [2]


def test_an_operation_that_is_still_running_takes_up_the_limit_first():
    bench = Bench()
    text = independent(rsc(1, "start"), rsc(2, "start", "B"))
    assert bench.start(text, action_limits={"n1": 1}, in_flight=[("n1", "B", "start")]) == [2]
    assert bench.done(2) == [1]
