# SPDX-License-Identifier: GPL-2.0-or-later
"""One of two nodes that ran last starts alone: with fencing, it needs proof that its peer is down."""

from __future__ import annotations

import pytest

from ha.ccm.msg import GetMembership, MembershipEvent
from ha.lib.machine import Execute, Fence
from ha.sim import worker_faults
from ha.sim.cluster import Cluster
from ha.sim.configuration import to_xml
from ha.sim.power import StatusFault, SwitchFault
from ha.sim.rings.service import corosync_of
from ha.sim.stack import make_world
from ha.sim.targeted_faults import NoSpinning
from ha.sim.world import Watcher
from ha.stonith.model.execution import RunFenceAgent
from ha.stonith.msg import ConfirmFenced, Fenced, FencingStatus, GetFencingStatus

pytestmark = pytest.mark.heavy_repeats

LAYERS = {"heartbeat": {}, "corosync": {"ground": "corosync"}}
ARBITERS = {
    "register": {"tie_breaker": "register"},
    "ping": {"tie_breaker": "ping"},
    "device": {"ground": "corosync", "qdevice": "yes"},
}
WAIT_S = 14
"""Longer than initdead and a fencing."""
DETECTS = "detect-power-off=true"
on_both_layers = pytest.mark.parametrize("layer", LAYERS)
with_each_arbiter = pytest.mark.parametrize("layer", ARBITERS)
in_each_pair = pytest.mark.parametrize("layer", [*LAYERS, "register", "device"])


class Story(Watcher):
    """Collects the calls of the fence agent that switch, and the starts and stops of web."""

    def __init__(self):
        self.events, self.questions = [], 0

    def agent_begins(self, node, call):
        if call.resource_id == "web" and call.operation in ("start", "stop"):
            self.events.append(f"{call.operation} on {node.name}")

    def carrying_out(self, process, effect):
        match effect:
            case Fence(_, RunFenceAgent(action=action, target=target)):
                self.events.append(f"{action} {target}")
            case Execute(_, RunFenceAgent(action="status", target="n2")):
                self.questions += 1


class Pair(Cluster):
    """n2 has been stopped cleanly and is still on. n1 runs web."""

    def __init__(self, layer, *lines, meta="detect-power-off=false", **options):
        super().__init__(make_world(["n1", "n2"], (LAYERS | ARBITERS)[layer] | options, seed=1))
        self.story = Story()
        self.world.watch(self.story)
        self.start(["n1", "n2"])
        self.run(8)
        device = f"primitive switch stonith:fence_switch params pcmk_host_check=none meta {meta}"
        self.change(device, "primitive web ocf:heartbeat:Dummy", "location home web 50: n1", *lines)
        self.run(4)
        self.stop("n2")
        assert self.places()["web"] == ["n1"]
        self.story.events.clear()

    def change(self, *lines):
        assert self.configure("n1", to_xml(list(lines))).outcome == "committed"

    def run(self, seconds=WAIT_S):
        self.world.run_for(seconds * 1000)

    def bring_up(self, node):
        """Start the node's service, after a boot if it is off."""
        self.start_workers(node) if self.node(node).powered else self.start([node])

    def stop(self, node):
        self.shut_down(node)
        assert self.world.run_while(lambda: bool(self.node(node).processes), 30_000)
        self.run(1)

    def boot_alone(self):
        """Power off n1, and boot it behind a broken network."""
        self.power_off("n1")
        self.cut("n1", "n2")
        self.story.events.clear()
        self.story.questions = 0
        self.start(["n1"])
        self.run()

    def let_peer_go_on(self):
        self.power_off("n1")
        self.bring_up("n2")
        self.run()
        if not self.view("n2").quorate:
            assert self.go_on_without(["n1"], "n2") == "done"
        self.run(3)
        assert self.places()["web"] == ["n2"]

    def view(self, node="n1"):
        return self.ask(node, "ccm", GetMembership(), MembershipEvent).view

    def missing_proof(self):
        return self.ask("n1", "stonithd", GetFencingStatus(request_id="1"), FencingStatus).missing_proof

    def is_waiting(self):
        view = self.view()
        return self.story.events == [] and view.needs_proof and not (view.quorate or view.is_survivor)

    def confirm(self):
        assert self.ask("n1", "stonithd", ConfirmFenced(request_id=self.request_id(), target="n2"), Fenced).ok

    def fence_peer(self):
        self.fence("n2", "n1")

    def force(self):
        assert self.go_on_without(["n2"], "n1") == "done"


@on_both_layers
@pytest.mark.parametrize("how", ["boot", "restart"])
def test_a_repaired_node_starts_nothing_beside_the_peer_that_has_gone_on_and_then_joins_it(layer, how):
    pair = Pair(layer, meta=DETECTS)
    pair.power_off("n1") if how == "boot" else pair.stop("n1")
    pair.bring_up("n2")
    pair.run()
    assert pair.go_on_without(["n1"], "n2") == "done"
    pair.run(3)
    assert pair.places()["web"] == ["n2"]
    pair.cut("n1", "n2")
    pair.story.events.clear()
    pair.bring_up("n1")
    pair.run(2 * WAIT_S)
    assert pair.is_waiting() and pair.missing_proof() == {"n2": "fence device switch reports that n2 is on"}
    pair.heal()
    pair.run()
    assert pair.view().names() == ("n2", "n1") and pair.missing_proof() == {}
    assert pair.story.events == ["stop on n2", "start on n1"]


@pytest.mark.heavy
@in_each_pair
def test_the_waiting_node_changes_nothing_and_survives_restarts_of_every_kind(layer):
    pair = Pair(layer)
    pair.power_off("n2")
    pair.boot_alone()
    assert pair.missing_proof() == {"n2": "none of its fence devices has detect-power-off=true"}
    assert pair.configure("n1", to_xml(["property batch-limit=7"])).outcome == "refused"
    for worker in ("heartbeat", "ccm", "cib", "crmd", "stonithd"):
        pair.kill("n1", worker)
        pair.run(2)
        assert pair.is_waiting(), worker
    pair.stop("n1")
    pair.bring_up("n1")
    pair.run()
    assert pair.is_waiting()
    pair.boot_alone()
    assert pair.is_waiting()
    pair.confirm()
    pair.run(3)
    assert pair.story.events == ["start on n1"], "it is still the node that ran last"


@in_each_pair
@pytest.mark.parametrize("proof", [Pair.fence_peer, Pair.force])
def test_an_operator_gives_the_proof_which_outlasts_the_restart_of_any_worker(layer, proof):
    pair = Pair(layer)
    pair.boot_alone()
    proof(pair)
    pair.run(3)
    for worker in ("heartbeat", "ccm", "cib", "crmd", "stonithd"):
        pair.kill("n1", worker)
        pair.run(2)
    worker_faults.reload(pair, pair.node("n1"))
    pair.run(5)
    assert "n2" in pair.view().votes
    assert pair.view().quorate and pair.story.events == [*["off n2"] * (proof is Pair.fence_peer), "start on n1"]


@in_each_pair
def test_it_fences_a_peer_that_is_reported_as_off_and_leaves_it_off(layer):
    pair = Pair(layer, meta=DETECTS)
    pair.power_off("n2")
    pair.boot_alone()
    pair.run(70)
    assert pair.story.events == ["off n2", "start on n1"] and not pair.node("n2").powered
    assert layer != "corosync" or corosync_of(pair.world).is_quorate("n1")
    pair.change("property batch-limit=7")
    pair.heal()
    pair.bring_up("n2")
    pair.run()
    assert "batch-limit" in pair.query("n2").xml and pair.story.events == ["off n2", "start on n1"]


@pytest.mark.heavy
@pytest.mark.parametrize("kind", ["says on", "fails", "hangs"])
def test_it_asks_again_until_the_device_answers_off(kind):
    pair = Pair("heartbeat", meta=DETECTS)
    pair.power_off("n2")
    pair.world.switch.status_faults += [StatusFault(kind, "n2") for _ in range(9)]
    pair.boot_alone()
    pair.run(30)
    assert pair.is_waiting() and "fence device switch" in pair.missing_proof()["n2"]
    pair.behave()
    pair.run(30)
    assert pair.story.events == ["off n2", "start on n1"]


@pytest.mark.heavy
@on_both_layers
def test_the_answer_off_is_no_fencing(layer):
    pair = Pair(layer, meta=DETECTS)
    pair.world.switch.status_faults += [StatusFault("says off", "n2") for _ in range(9)]
    pair.break_switch(SwitchFault("fails"))
    pair.boot_alone()
    assert set(pair.story.events) == {"off n2"} and not pair.view().quorate
    pair.world.switch.faults.clear()
    pair.run(20)
    assert pair.places()["web"] == ["n1"] and not pair.node("n2").powered


@pytest.mark.heavy
def test_a_device_that_has_never_found_the_peer_on_is_not_asked():
    pair = Pair("heartbeat", meta=DETECTS)
    pair.power_off("n2")
    pair.change(f"primitive switch stonith:fence_switch params pcmk_host_check=none pcmk_host_map=n2:7 meta {DETECTS}")
    pair.run(1)
    pair.boot_alone()
    assert pair.is_waiting() and pair.story.questions == 0 and "has found the power on" in pair.missing_proof()["n2"]


@pytest.mark.heavy
def test_in_maintenance_mode_it_fences_nobody():
    pair = Pair("heartbeat", meta=DETECTS)
    pair.change("property maintenance-mode=true")
    pair.power_off("n2")
    pair.boot_alone()
    assert pair.is_waiting()


@pytest.mark.heavy
@on_both_layers
def test_a_node_that_did_not_run_last_waits_although_its_peer_is_off(layer):
    pair = Pair(layer, meta=DETECTS)
    pair.power_off("n1")
    pair.bring_up("n2")
    pair.run(2 * WAIT_S)
    assert pair.story.events == [] and not (pair.view("n2").quorate or pair.view("n2").needs_proof)


@pytest.mark.heavy
@on_both_layers
def test_ignoring_quorum_it_fences_the_peer_before_it_starts(layer):
    pair = Pair(layer, "property no-quorum-policy=ignore")
    pair.boot_alone()
    assert pair.story.events == ["reboot n2", "start on n1"]


@pytest.mark.heavy
@in_each_pair
def test_without_fencing_it_needs_no_proof(layer):
    pair = Pair(layer, "property stonith-enabled=false")
    pair.stop("n1")
    pair.bring_up("n1")
    pair.run()
    assert pair.view().quorate and pair.story.events == ["stop on n1", "start on n1"]


@pytest.mark.heavy
def test_without_fencing_corosync_still_waits_for_all_after_a_boot():
    pair = Pair("corosync", "property stonith-enabled=false")
    pair.boot_alone()
    assert pair.story.events == [] and not corosync_of(pair.world).is_quorate("n1")


@with_each_arbiter
def test_the_vote_of_an_arbiter_is_no_proof(layer):
    pair = Pair(layer, "property no-quorum-policy=freeze")
    pair.let_peer_go_on()
    pair.world.register.unreachable = {"n2"}
    pair.boot_alone()
    assert layer != "device" or corosync_of(pair.world).is_quorate("n1")
    assert pair.is_waiting() and pair.places()["web"] == ["n2"]


@with_each_arbiter
@pytest.mark.parametrize("option", ["fence-absent-peer=true", "no-quorum-policy=ignore"])
def test_an_option_lets_it_fence_and_a_peer_that_may_have_deleted_it_stays_off(layer, option):
    pair = Pair(layer, f"property {option}")
    pair.let_peer_go_on()
    pair.world.register.unreachable = {"n2"}
    pair.boot_alone()
    pair.run(5)
    assert pair.story.events[-2:] == ["reboot n2" if layer == "device" else "off n2", "start on n1"]
    assert pair.view().quorate


@pytest.mark.heavy
def test_fence_absent_peer_also_fences_a_peer_on_which_only_corosync_runs():
    pair = Pair("device", "property fence-absent-peer=true")
    pair.stop("n1")
    pair.bring_up("n1")
    pair.run(WAIT_S + 5)
    assert pair.story.events == ["stop on n1", "reboot n2", "start on n1"]


@pytest.mark.heavy
def test_it_does_not_count_on_the_watchdog_of_a_peer_that_may_have_quorum():
    pair = Pair("register", "property fence-absent-peer=true stonith-watchdog-timeout=-1", watchdog="15000")
    pair.bring_up("n2")
    pair.run()
    pair.power_off("n2")
    pair.run()
    assert "n2" in pair.ask("n1", "stonithd", GetFencingStatus(request_id="1"), FencingStatus).watchdogs
    pair.change("primitive switch stonith:fence_switch params pcmk_host_check=static-list pcmk_host_list=n1")
    pair.run(1)
    pair.let_peer_go_on()
    pair.boot_alone()
    pair.run(45)
    assert pair.is_waiting()


@pytest.mark.heavy
def test_its_watchdog_spares_a_waiting_node_that_has_left_a_service_running():
    pair = Pair("register", "property stonith-watchdog-timeout=-1", watchdog="15000")
    pair.change("property maintenance-mode=true")
    pair.run(1)
    pair.stop("n1")
    pair.bring_up("n1")
    pair.run(60)
    assert pair.is_waiting() and pair.places()["web"] == ["n1"]


@pytest.mark.heavy
@pytest.mark.parametrize("has_waited", [False, True])
def test_ignoring_quorum_a_node_that_finds_itself_deleted_neither_starts_nor_fences(has_waited):
    pair = Pair("register", "property no-quorum-policy=ignore")
    pair.let_peer_go_on()
    if has_waited:  # its CIB then shows the peer as unclean
        pair.break_switch(SwitchFault("fails"))
        pair.boot_alone()
        pair.power_off("n1")
        pair.behave()
        pair.heal()
    pair.story.events.clear()
    pair.world.watch(NoSpinning())
    pair.bring_up("n1")
    pair.run(2 * WAIT_S)
    assert pair.story.events == []
    assert pair.change_nodes("add", "n1", "n2") == "done"
    pair.run()
    assert pair.story.events == ["stop on n2", "start on n1"]


@pytest.mark.heavy
@pytest.mark.parametrize("layer", ["register", "device"])
def test_ignoring_quorum_a_node_that_ran_without_the_arbiter_fences_again_after_a_boot(layer):
    pair = Pair(layer, "property no-quorum-policy=ignore")
    pair.bring_up("n2")
    pair.run()
    pair.world.register.unreachable = {"n1"}
    pair.power_off("n2")
    pair.run(2 * WAIT_S)
    pair.boot_alone()
    pair.run()
    assert pair.story.events == ["off n2" if layer == "register" else "reboot n2", "start on n1"]
