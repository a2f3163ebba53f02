# SPDX-License-Identifier: GPL-2.0-or-later
"""The transition engine's limits and pseudo actions for remote nodes."""

from __future__ import annotations

from ha.lib.machine import Send
from ha.te.msg import GuestFenced, MaintenanceChanged
from tests.unit.te.test_engine import Bench, graph, rsc


def messages(bench, kind):
    return [each.message for each in bench.effects if isinstance(each, Send) and isinstance(each.message, kind)]


def test_a_guest_counts_as_fenced_only_after_its_container_has_stopped():
    fencing = '<pseudo_event id="2" operation="stonith" operation_key="stonith-g1-off" on_node="g1"/>'
    for ok in (True, False):
        bench = Bench()
        bench.start(graph((rsc(1, "stop"), ()), (fencing, (1,))))
        assert not messages(bench, GuestFenced)
        bench.done(1, ok)
        assert messages(bench, GuestFenced) == [GuestFenced(transition_id=1, node="g1")] * ok


def test_a_change_of_maintenance_is_passed_on():
    nodes = '<node id="r1" node_in_maintenance="1"/><node id="r2" node_in_maintenance="0"/>'
    action = f'<pseudo_event id="1" operation="maintenance_nodes"><maintenance>{nodes}</maintenance></pseudo_event>'
    bench = Bench()
    bench.start(graph((action, ())))
    assert [each.nodes for each in messages(bench, MaintenanceChanged)] == [{"r1": True, "r2": False}]


def test_remote_nodes_have_a_limit_each_and_one_together_that_spares_their_host():
    def routed(number):
        return rsc(number, "start", f"A{number}", f"r{number // 2}").replace(" on_node", ' router_node="n1" on_node')

    bench = Bench()
    text = graph(*((routed(number), ()) for number in range(20)), (rsc(20, "start"), ()))
    assert bench.start(text, node_limit=4) == [*range(0, 16, 2), 20]
    assert len(bench.done(0)) == 1
