# SPDX-License-Identifier: GPL-2.0-or-later
"""One of two nodes that ran last starts alone: with fencing, it needs proof that its peer is down."""

from __future__ import annotations

import pytest

from ha.ccm.msg import GetMembership, MembershipEvent
from ha.machine import Execute, Fence
from ha.sim.cluster import Cluster
from ha.sim.configuration import to_xml
from ha.sim.power import StatusFault, SwitchFault
from ha.sim.rings.service import corosync_of
from ha.sim.stack import make_world
from ha.sim.world import Watcher
from ha.stonith.model.execution import RunFenceAgent
from ha.stonith.msg import ConfirmFenced, Fenced, FencingStatus, GetFencingStatus

LAYERS = {"heartbeat": {}, "corosync": {"ground": "corosync"}}
WAIT_S = 14
"""Longer than initdead and a fencing."""
DETECTS = "detect-power-off=true"
on_both_layers = pytest.mark.parametrize("layer", LAYERS)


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

    def __init__(self, layer, *lines, meta="detect-power-off=false"):
        super().__init__(make_world(["n1", "n2"], LAYERS[layer], seed=1))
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


@on_both_layers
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


@on_both_layers
@pytest.mark.parametrize("proof", [Pair.fence_peer, Pair.force])
def test_an_operator_gives_the_proof_which_outlasts_the_restart_of_any_worker(layer, proof):
    pair = Pair(layer)
    pair.boot_alone()
    proof(pair)
    pair.run(3)
    for worker in ("heartbeat", "ccm", "cib", "crmd", "stonithd"):
        pair.kill("n1", worker)
        pair.run(2)
    assert pair.view().quorate and pair.story.events == [*["off n2"] * (proof is Pair.fence_peer), "start on n1"]


@on_both_layers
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


def test_a_device_that_has_never_found_the_peer_on_is_not_asked():
    pair = Pair("heartbeat", meta=DETECTS)
    pair.power_off("n2")
    pair.change(f"primitive switch stonith:fence_switch params pcmk_host_check=none pcmk_host_map=n2:7 meta {DETECTS}")
    pair.run(1)
    pair.boot_alone()
    assert pair.is_waiting() and pair.story.questions == 0 and "has found the power on" in pair.missing_proof()["n2"]


def test_in_maintenance_mode_it_fences_nobody():
    pair = Pair("heartbeat", meta=DETECTS)
    pair.change("property maintenance-mode=true")
    pair.power_off("n2")
    pair.boot_alone()
    assert pair.is_waiting()


@on_both_layers
def test_a_node_that_did_not_run_last_waits_although_its_peer_is_off(layer):
    pair = Pair(layer, meta=DETECTS)
    pair.power_off("n1")
    pair.bring_up("n2")
    pair.run(2 * WAIT_S)
    assert pair.story.events == [] and not (pair.view("n2").quorate or pair.view("n2").needs_proof)


@on_both_layers
def test_ignoring_quorum_it_fences_the_peer_before_it_starts(layer):
    pair = Pair(layer, "property no-quorum-policy=ignore")
    pair.boot_alone()
    assert pair.story.events == ["reboot n2", "start on n1"]


@on_both_layers
def test_without_fencing_it_needs_no_proof(layer):
    pair = Pair(layer, "property stonith-enabled=false")
    pair.stop("n1")
    pair.bring_up("n1")
    pair.run()
    assert pair.view().quorate and pair.story.events == ["stop on n1", "start on n1"]


def test_without_fencing_corosync_still_waits_for_all_after_a_boot():
    pair = Pair("corosync", "property stonith-enabled=false")
    pair.boot_alone()
    assert pair.story.events == [] and not corosync_of(pair.world).is_quorate("n1")
