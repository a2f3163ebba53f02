# SPDX-License-Identifier: GPL-2.0-or-later
"""What one of two nodes may still rely on after a reload, and what it may not after a boot of either."""

import pytest

from ha.sim.agents import Misbehaviour
from ha.sim.worker_faults import reload
from ha.stonith.msg import FencingStatus, GetFencingStatus
from tests.scenarios.test_survivor import LAYERS, NO_FENCING, SWITCH, Pair, database, service

pytestmark = pytest.mark.heavy  # `make test` has test_survivor.py

on_both_layers = pytest.mark.parametrize("layer", LAYERS)


@on_both_layers
@pytest.mark.parametrize("reloads_after_ms", [100, 5_000], ids=["before the loss is noticed", "as a survivor"])
def test_a_reloaded_survivor_keeps_its_resources_and_takes_over_after_the_fencing(layer, reloads_after_ms):
    pair = Pair(SWITCH, *service("web", "n1"), *service("db", "n2"), ground=layer)
    pair.split(0)
    pair.power_off("n2")
    pair.world.run_for(reloads_after_ms)
    reload(pair, pair.node("n1"))
    pair.run(5)
    assert pair.calls == []
    pair.behave()
    pair.run(35)  # the new crmd does not know that it was the DC, and takes a late turn in the fence race
    assert pair.calls == ["start db n1"]


def fail_until_it_stops(pair, name):
    pair.misbehave(Misbehaviour("slow", name, "stop", extra_ms=1_000, count=1))
    pair.computer("n1").agents.break_resource(name)
    assert pair.world.run_while(lambda: f"stop {name} n1" not in pair.calls, 10_000, poll_ms=50)


@on_both_layers
@pytest.mark.parametrize("fencing", [SWITCH, NO_FENCING])
@pytest.mark.parametrize("workers", ["crmd", "ccm", "crmd ccm cib", "all"])
def test_a_recovery_goes_on_after_the_restart_of_workers(layer, fencing, workers):
    pair = Pair(fencing, *database("n1"), *service("theirs", "n2"), ground=layer)
    pair.split()
    fail_until_it_stops(pair, "db")
    if workers == "all":
        reload(pair, pair.node("n1"))
    else:
        for worker in workers.split():
            pair.kill("n1", worker)
    pair.run(15)
    assert [call for call in pair.calls if call.startswith(("start", "promote"))] == ["start db n1", "promote db n1"]


@on_both_layers
def test_a_node_that_ran_alone_by_ignoring_quorum_fences_its_peer_again_after_a_boot(layer):
    pair = Pair(SWITCH, "property no-quorum-policy=ignore", *service("web", "n1"), ground=layer)
    pair.power_off("n1")
    pair.power_off("n2")
    pair.cut("n1", "n2")
    for node in ("n2", "n1", "n2"):
        pair.start([node])
        pair.run(14)
        assert pair.places()["web"] == [node]


def test_a_device_test_that_took_the_dead_peer_for_running_is_repeated_when_it_is_back():
    pair = Pair(SWITCH, deadtime="30")

    def has_passed():
        status = pair.ask("n1", "stonithd", GetFencingStatus(request_id=pair.request_id()), FencingStatus)
        return [drill.ok for drill in status.drills if drill.node == "n1"]

    pair.run(40)
    pair.power_off("n2")
    pair.run(40)
    assert has_passed() == [False]
    pair.start(["n2"])
    pair.run(10)
    assert has_passed() == [True]
