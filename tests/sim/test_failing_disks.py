# SPDX-License-Identifier: GPL-2.0-or-later
"""Whole clusters with disks that are read-only, full, hanging or wiped, on both cluster layers."""

from __future__ import annotations

import pytest

from ha.ccm.model import state as ccm_state
from ha.ccm.msg import GetMembership, MembershipEvent
from ha.cib.model.store import NEWER, KeepDropped
from ha.lib.machine import Execute
from ha.sim.cluster import Cluster
from ha.sim.configuration import to_xml
from ha.sim.disk import Snapshot
from ha.sim.disk_checks import NamedDisks, fail_disks_only
from ha.sim.faults import FaultContext
from ha.sim.guarantees import EqualCibs
from ha.sim.stack import make_world
from ha.sim.verdicts import Verdicts
from ha.sim.world import Violation, Watcher
from tests.sim.planted import Plant
from tests.sim.planted_disks import DISK_PLANTS, CcmTrustsItsViewNumbers, CcmTrustsMemory

pytestmark = pytest.mark.heavy_repeats

on_both_layers = pytest.mark.parametrize("layer", ["heartbeat", "corosync"])
with_each_fault = pytest.mark.parametrize("fault", ["read-only", "no space", "hangs"])


class Site(Cluster, Watcher):
    """An idle cluster with a fence device, whose service web runs on the last node."""

    def __init__(self, layer, nodes=3, bug=None, **options):
        self.names = [f"n{number}" for number in range(1, nodes + 1)]
        wrap = bug and Plant("", bug, "").wrap
        super().__init__(make_world(self.names, {"ground": layer, **options}, 1, wrap))
        self.start(self.names)
        self.run(12)
        web = ["primitive web ocf:heartbeat:Dummy op monitor interval=10s", f"location l web 50: {self.names[-1]}"]
        self.configure("n1", to_xml(["primitive switch stonith:fence_switch", *web]))
        self.run(4)
        self.events, self.newer = [], set()
        self.world.watch(self)

    def agent_begins(self, node, call):
        if call.resource_id == "web" and call.operation != "monitor":
            self.events.append(f"{call.operation} on {node.name}")

    def powered_off(self, node):
        if not node.is_held_off:
            self.events.append(f"fence {node.name}")

    def carrying_out(self, process, effect):
        if isinstance(effect, Execute) and isinstance(effect.request, KeepDropped) and effect.request.kind == NEWER:
            self.newer.add(process.host.name)

    def run(self, seconds):
        self.world.run_for(seconds * 1000)

    def fail(self, fault, *names):
        for disk in (self.node(name).disk for name in names):
            disk.hangs, disk.fault = (True, "") if fault == "hangs" else (False, fault)

    def repair(self):
        for name in self.names:
            self.node(name).disk.repair()

    def stop(self, name):
        self.shut_down(name)
        self.run(9)
        self.power_off(name)

    def change(self, node, value="61s"):
        return self.configure(node, to_xml([f"property cluster-delay={value}"])).outcome

    def view(self, node):
        return self.ask(node, "ccm", GetMembership(), MembershipEvent).view

    def disk_problems(self, node):
        return [each.text for each in Verdicts(self.world).status_on(self.node(node)).problems if each.check == "disks"]


@pytest.mark.heavy
@on_both_layers
@with_each_fault
def test_a_node_with_a_failed_disk_keeps_its_vote_and_its_service(layer, fault):
    site = Site(layer)
    site.fail(fault, "n3")
    assert site.change("n1") == "committed"
    site.run(1)
    for name in site.names:
        named, cost = site.disk_problems(name)
        assert named.startswith("n3 cannot write /var/lib/heartbeat: ")
        assert cost.startswith("without n1 or n2, the cluster could not change its configuration")
    for worker in ("heartbeat", "ccm", "stonithd", "attrd", "cib", "crmd"):
        site.kill("n3", worker)
        site.run(2)
    site.stop("n2")
    assert site.view("n3").quorate and site.change("n1", "62s") == "refused"
    assert site.disk_problems("n1")[-1].startswith("the configuration cannot be changed")
    site.start(["n2"])
    site.run(12)
    assert len(site.view("n2").members) == 3 and site.change("n2", "63s") == "committed"
    site.repair()
    site.run(10)
    assert site.events == []
    assert [site.disk_problems(name) for name in site.names] == [[], [], []]


@on_both_layers
@pytest.mark.parametrize(("fault", "nodes"), [("read-only", 2), ("no space", 3), ("hangs", 3)])
def test_a_lost_node_is_recovered_while_every_disk_fails(layer, fault, nodes):
    site = Site(layer, nodes)
    site.fail(fault, *site.names)
    site.power_off(site.names[-1])
    site.run(20)
    assert site.events == ["start on n1"] or site.events == ["start on n2"]
    site.repair()
    site.run(10)
    assert site.change("n1") == "committed" and len(site.events) == 1


@pytest.mark.heavy
@on_both_layers
@pytest.mark.parametrize("stalled", ["n2", "n3"])
def test_a_stall_during_a_failover_restarts_nothing(layer, stalled):
    site = Site(layer)
    site.fail("hangs", stalled)
    site.power_off("n1")
    site.run(9)
    site.repair()
    site.run(10)
    assert site.events == [] and site.change("n2") == "committed"


def test_a_change_that_cannot_be_stored_does_not_hold_up_a_recovery():
    site = Site("heartbeat")
    site.fail("read-only", "n1", "n2")
    assert site.change("n1") == "unknown"
    site.node("n3").agents.break_resource("web")
    site.run(12)
    assert site.events == ["stop on n3", "start on n3"]


@pytest.mark.heavy
@on_both_layers
def test_the_peer_rejoins_a_node_whose_disk_had_failed_before_it_was_alone(layer):
    site = Site(layer, 2)
    site.fail("read-only", "n2")
    site.stop("n1")
    site.start(["n1"])
    site.run(12)
    assert len(site.view("n1").members) == 2 and site.events == []


def meet_last_man_with_failed_disk(layer, bug=None, **options):
    site = Site(layer, 2, bug, **options)
    site.stop("n1")
    site.fail("read-only", "n2")
    site.start(["n1"])
    site.run(15)
    return site


@pytest.mark.heavy
@on_both_layers
def test_the_peer_waits_until_the_last_man_standing_can_write(layer):
    site = meet_last_man_with_failed_disk(layer)
    site.kill("n2", "ccm")
    site.run(8)
    assert site.view("n2").quorate and site.view("n2").names() == ("n2",) and not site.view("n1").quorate
    assert site.disk_problems("n2")
    site.repair()
    site.run(8)
    assert len(site.view("n1").members) == 2 and site.events == []


@pytest.mark.heavy
@pytest.mark.parametrize(
    ("layer", "arbiter"), [("heartbeat", {"tie_breaker": "register"}), ("corosync", {"qdevice": "yes"})]
)
def test_a_last_man_that_admitted_its_peer_anyway_would_start_without_a_change(layer, arbiter):
    site = meet_last_man_with_failed_disk(layer, CcmTrustsMemory, **arbiter)
    site.power_off("n2")
    site.run(15)
    assert site.change("n1") == "committed"
    site.power_off("n1")
    site.repair()
    site.start(["n2"])
    site.run(15)
    with pytest.raises(Violation, match="durable configuration"):
        site.fence("n1", "n2")
        site.run(15)


@pytest.mark.heavy
@on_both_layers
@pytest.mark.parametrize("bug", [None, CcmTrustsItsViewNumbers])
def test_a_cluster_starts_although_ccm_has_lost_its_latest_views(layer, bug):
    site = Site(layer, bug=bug)
    old = {name: site.node(name).disk.persisted("ccm") for name in site.names}
    for _ in range(2):
        site.stop("n1")
        site.start(["n1"])
        site.run(4)
    for name in site.names:
        site.power_off(name)
        site.node(name).disk.files["ccm"] = old[name]
    site.start(site.names)
    site.run(8)
    assert site.events == ([] if bug else ["start on n3"])


def test_the_node_list_changes_only_when_every_member_has_it_on_disk():
    site = Site("heartbeat")
    site.stop("n1")
    site.fail("read-only", "n3")
    assert site.change_nodes("delete", "n1", "n2") != "done"
    assert "n1" in site.view("n2").votes
    site.repair()
    site.run(10)
    assert all("n1" in ccm_state.load(site.node(name).disk.persisted("ccm")).nodes.deleted for name in ("n2", "n3"))
    assert site.events == []


@pytest.mark.heavy
@on_both_layers
def test_a_change_that_a_wiped_and_a_stale_node_lack_is_saved_as_newer(layer):
    site = Site(layer)
    site.stop("n3")
    next(each for each in site.world.watchers if isinstance(each, EqualCibs)).armed = False  # versions are used again
    assert site.change("n1") == "committed"
    site.power_off("n1")
    site.power_off("n2")
    site.node("n2").disk.restore(Snapshot())
    site.start(["n2", "n3"])
    site.run(15)
    site.stop("n2")  # their views pass that of n1
    site.start(["n2"])
    site.run(15)
    site.start(["n1"])
    site.run(8)
    assert "n1" in site.newer and len(site.newer) == 2


def fail_disks(layer, count, bug=None):
    site = Site(layer, bug=bug)
    named = NamedDisks(site.world)
    named.watch()
    fail_disks_only(FaultContext(site, site.world.chance("faults"), ("web",)), count)
    return named


@pytest.mark.heavy
@on_both_layers
def test_random_disk_faults_are_named_and_stop_nothing(layer):
    assert fail_disks(layer, 5).checks


@pytest.mark.heavy
@pytest.mark.parametrize("plant", DISK_PLANTS, ids=lambda plant: plant.name)
def test_random_disk_faults_show_the_planted_bug(plant):
    with pytest.raises(Violation, match=plant.guarantee):
        fail_disks("heartbeat", 40, plant.bug)
