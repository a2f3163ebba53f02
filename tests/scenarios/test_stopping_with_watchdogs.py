# SPDX-License-Identifier: GPL-2.0-or-later
"""Under self-fencing, a node that leaves a service running either withdraws its watchdog or is reset by it."""

import pytest
from msgspec.structs import replace

from ha.attrd.msg import UpdateAttribute, Updated
from ha.lib.machine import Send
from ha.sim.agents import Misbehaviour
from ha.sim.cluster import Cluster
from ha.sim.configuration import to_xml
from ha.sim.stack import make_world
from ha.sim.verdicts import Verdicts
from ha.stonith.msg import ConfirmFenced, Fenced, FencingStatus, GetFencingStatus, SelfFencers
from tests.sim.planted import Plant, Planted

pytestmark = pytest.mark.heavy  # `make test` has watchdog-stops-in-time.txt

NODES = ("n1", "n2", "n3")
WAIT_S = 25
"""Longer than the peers wait for a watchdog."""


class InMaintenance(Cluster):
    """web runs on n3. The world checks at every step that it runs nowhere else."""

    def __init__(self, layer="heartbeat", wrap=None):
        super().__init__(make_world(list(NODES), {"watchdog": "10000", "ground": layer}, 1, wrap))
        self.start(NODES)
        self.run(5)
        self.change(
            "property stonith-enabled=true stonith-watchdog-timeout=-1",
            "primitive web ocf:heartbeat:Dummy",
            "location home web 50: n3",
        )
        self.change("property maintenance-mode=true")
        assert self.armed() == list(NODES)

    def run(self, seconds):
        self.world.run_for(int(seconds * 1000))

    def change(self, *lines):
        assert self.configure("n1", to_xml(list(lines))).outcome == "committed"
        self.run(2)

    def stop(self, *names, pause_s=2):
        for name in names:
            self.shut_down(name)
            self.run(pause_s)

    def go_on_without_n3(self):
        for name in ("n1", "n2"):
            self.start_workers(name)
        self.run(12)
        self.change("property maintenance-mode=false")
        self.run(WAIT_S)

    def armed(self, at="n1"):
        return sorted(self.ask(at, "stonithd", GetFencingStatus(request_id=self.request_id()), FencingStatus).watchdogs)

    def logged(self, text):
        return [line.source for line in self.world.trace if text in line.text]

    def resets(self):
        return self.logged("reset by its watchdog")


@pytest.mark.parametrize(("layer", "pause_s"), [("heartbeat", 0), ("heartbeat", 15), ("corosync", 2)])
def test_stopping_all_nodes_resets_nobody_and_the_service_waits_for_a_confirmation(layer, pause_s):
    cluster = InMaintenance(layer)
    cluster.stop(*NODES, pause_s=pause_s)
    cluster.run(WAIT_S)
    assert not any(cluster.node(name).processes for name in NODES)
    cluster.go_on_without_n3()
    assert (cluster.resets(), cluster.places()["web"]) == ([], ["n3"])
    problems = Verdicts(cluster.world).status_on(cluster.node("n1")).problems
    remedy = "bring it back; or make sure that it is powered off, then: ha fencing confirm n3"
    assert remedy in [each.remedy for each in problems]
    cluster.power_off("n3")
    cluster.ask("n1", "stonithd", ConfirmFenced(request_id="confirm", target="n3"), Fenced)
    cluster.run(3)
    assert cluster.places()["web"] == ["n1"]


def test_the_status_of_a_node_that_has_left_a_service_running_asks_for_a_confirmation():
    cluster = InMaintenance()
    cluster.stop("n3")
    problems = Verdicts(cluster.world).status_on(cluster.node("n1")).problems
    (problem,) = (each for each in problems if each.subjects == ("n3",))
    assert problem.code == "node-unreachable" and problem.remedy.endswith("ha fencing confirm n3")


def test_a_node_in_maintenance_keeps_its_watchdog_while_quorum_is_safe():
    cluster = InMaintenance()
    cluster.stop("n2")
    assert "n3" in cluster.armed()


def test_a_node_that_stays_fences_itself_again_when_quorum_returns():
    cluster = InMaintenance()
    cluster.stop("n1", "n2")
    assert "n3" not in cluster.armed(at="n3")
    cluster.start_workers("n1")
    cluster.run(12)
    assert "n3" in cluster.armed()


def test_a_node_without_quorum_announces_its_reset_and_does_not_close_the_device():
    cluster = InMaintenance()
    cluster.isolate("n3")
    cluster.run(3)
    cluster.stop("n3")
    assert cluster.logged("the watchdog stays armed") == ["n3/crmd"] and cluster.node("n3").processes
    cluster.run(12)
    assert cluster.resets() == ["n3"]


def test_a_stop_without_quorum_ends_when_quorum_returns():
    cluster = InMaintenance()
    cluster.isolate("n3")
    cluster.run(2)
    cluster.stop("n3")
    cluster.heal()
    cluster.run(15)
    assert cluster.resets() == [] and not cluster.node("n3").processes


def test_a_stop_ends_although_its_request_is_cancelled():
    """A DC does that if the request reaches the CIB before the node has joined again after a partition."""
    cluster = InMaintenance()
    cluster.change("property maintenance-mode=false")
    cluster.misbehave(Misbehaviour("slow", "web", "stop", extra_ms=3_000))
    cluster.stop("n3", pause_s=1)
    cluster.ask("n1", "attrd", UpdateAttribute(request_id="cancel", node="n3", name="shutdown", value=None), Updated)
    cluster.run(6)
    assert not cluster.node("n3").processes


@pytest.mark.parametrize(("broken", "resets"), [(["n1"], []), (["n1", "n2"], ["n3"])])
def test_a_withdrawal_counts_only_on_the_disks_of_a_quorum(broken, resets):
    cluster = InMaintenance()
    for name in broken:
        cluster.node(name).disk.fault = "read-only"
    cluster.stop("n3")
    cluster.run(WAIT_S)
    assert cluster.resets() == resets
    assert cluster.logged("the watchdog stays armed") == [f"{name}/crmd" for name in resets]


def test_a_node_that_missed_the_withdrawal_does_not_act_on_the_silence_of_its_peer():
    cluster = InMaintenance()
    cluster.stop(*NODES)
    cluster.world.agenda.after(1, lambda: cluster.node("n2").supervisor.stop("stonithd"))
    cluster.go_on_without_n3()
    assert cluster.logged("for the watchdog of n3 to reset it")
    assert cluster.places()["web"] == ["n3"]


class EarlierRelease(Planted):
    worker, nodes = "stonithd", ("n2",)

    def filter_effects(self, event, effects, now):
        return [self._without_promise(each) for each in effects]

    def _without_promise(self, effect):
        if not (isinstance(effect, Send) and isinstance(effect.message, SelfFencers)):
            return effect
        known = [replace(each, withdraws=False) for each in effect.message.known]
        return replace(effect, message=replace(effect.message, known=known))


@pytest.mark.parametrize(("wrap", "is_trusted"), [(None, True), (Plant("", EarlierRelease, "").wrap, False)])
def test_the_watchdog_of_an_earlier_release_does_not_count_after_a_clean_stop(wrap, is_trusted):
    cluster = InMaintenance(wrap=wrap)
    cluster.stop("n2")
    assert ("n2" in cluster.armed()) is is_trusted
