# SPDX-License-Identifier: GPL-2.0-or-later
"""What the crmd does with the result of a fencing: alerts, stonith-max-attempts, fence-reaction, and a late agent."""

import pytest
from lxml import etree

from ha.lib.machine import Send
from ha.lrm.msg import RunAlert
from ha.rmd.msg import ResetNode
from ha.sim.agents import Misbehaviour
from ha.sim.cluster import Cluster
from ha.sim.configuration import to_xml
from ha.sim.power import SwitchFault
from ha.sim.stack import make_world
from ha.sim.world import Watcher
from ha.stonith.msg import Fenced, FenceNode

pytestmark = pytest.mark.heavy  # `make test` has scenario files with fencing

ALERT = (
    '<configuration><alerts><alert id="a" path="/bin/page"><select><select_fencing/></select></alert></alerts>'
    "</configuration>"
)
RESOURCES = [
    "primitive switch stonith:fence_switch params pcmk_action_limit=-1",
    "primitive web ocf:heartbeat:Dummy op monitor interval=1s",
]


class Story(Watcher):
    def __init__(self):
        self.alerts, self.requests, self.panics = [], [], []

    def carrying_out(self, process, effect):
        match effect:
            case Send(_, RunAlert(environment=variables)):
                self.alerts.append((variables["CRM_alert_node"], variables["CRM_alert_rc"]))
            case Send(_, FenceNode(target=target)):
                self.requests.append(target)
            case Send(_, ResetNode(panics=True)):
                self.panics.append(process.host.name)


class Running(Cluster):
    """Idle nodes, with n1 as the DC and web on n2."""

    def __init__(self, count=3, properties="stonith-enabled=true", layer="heartbeat"):
        names = [f"n{number + 1}" for number in range(count)]
        super().__init__(make_world(names, {"ground": layer}, seed=1))
        self.start(names)
        self.run(8)
        self.configure("n1", to_xml([f"property {properties}", *RESOURCES]))
        self.configure("n1", ALERT)
        self.run(3)
        assert (self.state("n1").dc, self.places()["web"]) == ("n1", ["n2"])
        self.story = Story()
        self.world.watch(self.story)

    def run(self, seconds):
        self.world.run_for(seconds * 1000)


@pytest.mark.parametrize(("target", "at"), [("n1", "n2"), ("n1", "n3"), ("n3", "n2"), ("n3", "n1")])
def test_an_operators_fencing_gives_one_alert_also_if_it_hits_the_dc(target, at):
    cluster = Running()
    cluster.fence(target, at)
    cluster.run(10)
    assert cluster.story.alerts == [(target, "0")]
    assert len(cluster.story.requests) == 0


@pytest.mark.parametrize(("target", "at"), [("n1", "n2"), ("n3", "n2"), ("n3", "n1")])
def test_an_operators_failed_fencing_gives_one_alert(target, at):
    cluster = Running()
    cluster.break_switch(SwitchFault("fails"))
    assert not cluster.ask(
        at, "stonithd", FenceNode(request_id="1", target=target, action="off", timeout_ms=9_000), Fenced
    ).ok
    cluster.run(10)
    assert cluster.story.alerts == [(target, "1")]


@pytest.mark.parametrize("count", [2, 3])
@pytest.mark.parametrize("limit", ["2", "INFINITY"])
def test_after_the_last_attempt_the_next_waits_for_the_recheck(count, limit):
    cluster = Running(count, f"stonith-max-attempts={limit} cluster-recheck-interval=100s")
    cluster.break_switch(SwitchFault("fails"))
    cluster.power_off("n2")
    cluster.run(60)
    assert len(cluster.story.requests) == 2 if limit == "2" else len(cluster.story.requests) > 3
    cluster.behave()
    cluster.run(90)
    assert len(cluster.places()["web"]) == 1


@pytest.mark.parametrize(("reaction", "panics"), [("stop", []), ("panic", ["n3"])])
def test_a_node_that_survives_a_network_fencing_follows_fence_reaction(reaction, panics):
    cluster = Running(properties=f"fence-reaction={reaction}")
    cluster.configure("n1", to_xml(["primitive switch stonith:fence_switch params network_fencing=1"]))
    cluster.run(3)
    cluster.break_switch(SwitchFault("lies", count=1))
    cluster.fence("n3", "n1")
    cluster.run(5)
    assert cluster.story.panics == panics


def test_the_last_node_is_fenced_after_a_failed_stop():
    cluster = Running(2, "stonith-action=off")
    cluster.shut_down("n1")
    cluster.run(10)
    cluster.misbehave(Misbehaviour("fails", "web", "stop", "n2", rc=1))
    cluster.computer("n2").agents.break_resource("web")
    cluster.run(5)
    assert not cluster.node("n2").powered


@pytest.mark.parametrize("layer", ["heartbeat", "corosync"])
@pytest.mark.parametrize("count", [2, 3])
@pytest.mark.parametrize("target", ["n1", "n2"])
def test_the_dc_does_not_wait_for_a_hanging_agent_whose_target_has_rebooted(layer, count, target):
    cluster = Running(count, layer=layer)
    cluster.break_switch(SwitchFault("hangs", target))
    cluster.power_off(target)
    cluster.run(12)
    assert cluster.story.requests == [target]
    cluster.start([target])
    cluster.run(12)
    assert cluster.state(cluster.state(target).dc).fsm == "S_IDLE"
    assert len(cluster.places()["web"]) == 1


@pytest.mark.parametrize("layer", ["heartbeat", "corosync"])
@pytest.mark.parametrize("target", ["n1", "n2"])
def test_the_dc_waits_only_briefly_for_a_hanging_agent_whose_target_is_back_from_a_partition(layer, target):
    cluster = Running(layer=layer)
    cluster.break_switch(SwitchFault("hangs", target))
    for other in {"n1", "n2", "n3"} - {target}:
        cluster.cut(target, other)
    cluster.run(12)
    assert cluster.story.requests == [target]
    cluster.heal()
    cluster.run(4)
    assert cluster.state(cluster.state(target).dc).fsm != "S_IDLE"
    cluster.run(12)
    assert cluster.state(cluster.state(target).dc).fsm == "S_IDLE"
    assert len(cluster.places()["web"]) == 1


@pytest.mark.parametrize(("count", "lost"), [(3, ["n2", "n3"]), (5, ["n3", "n4", "n5"])])
def test_with_the_policy_suicide_a_partition_without_quorum_fences_itself_once(count, lost):
    cluster = Running(count, "no-quorum-policy=suicide stonith-action=off")
    for node in lost:
        cluster.power_off(node)
    cluster.run(15)
    assert cluster.powered() == []
    cluster.start(["n1"])
    cluster.run(30)
    assert [node.name for node in cluster.powered()] == ["n1"]


def test_the_policy_suicide_spares_the_last_node_of_a_shutdown():
    cluster = Running(3, "no-quorum-policy=suicide")
    for node in ("n3", "n2"):
        cluster.shut_down(node)
        cluster.run(10)
    assert cluster.story.requests == [] and not cluster.places().get("web")


def test_the_policy_suicide_spares_one_of_two_nodes_that_cannot_fence_the_other():
    cluster = Running(2, "no-quorum-policy=suicide")
    cluster.break_switch(SwitchFault("fails", "n2"))
    cluster.power_off("n2")
    cluster.run(20)
    assert set(cluster.story.requests) == {"n2"}


@pytest.mark.parametrize("layer", ["heartbeat", "corosync"])
@pytest.mark.parametrize("count", [2, 3])
def test_a_suspended_node_that_its_fencing_resumes_keeps_its_resource(layer, count):
    cluster = Running(count, layer=layer)
    cluster.break_switch(SwitchFault("resumes", extra_ms=6_000))
    cluster.node("n2").pause()
    cluster.run(25)
    assert {rc for _, rc in cluster.story.alerts} == {"1"}
    assert (cluster.node("n2").boot, len(cluster.places()["web"])) == (1, 1)


@pytest.mark.parametrize("layer", ["heartbeat", "corosync"])
@pytest.mark.parametrize("late_ms", [0, 3_000])
def test_a_reboot_within_the_deadtime_is_a_success(layer, late_ms):
    cluster = Running(layer=layer)
    cluster.node("n3").boot_us = 100_000
    cluster.break_switch(SwitchFault("late", extra_ms=late_ms))
    cluster.fence("n3", "n1", "reboot")
    cluster.run(10)
    assert {rc for _, rc in cluster.story.alerts} == {"0"}


def test_a_hanging_list_on_every_node_does_not_keep_the_device_from_starting():
    cluster = Running()
    cluster.world.switch.hanging_lists.update(cluster.world.nodes)
    cluster.configure("n1", to_xml(["primitive spare stonith:fence_switch"]))
    cluster.run(10)
    assert not cluster.world.switch.hanging_lists
    cib = etree.fromstring(cluster.query("n1").xml)
    assert cib.xpath("//lrm_resource[@id='spare']/*[@operation='start']/@rc-code") == ["0"]


@pytest.mark.parametrize("layer", ["heartbeat", "corosync"])
@pytest.mark.parametrize("is_paused", [False, True])
def test_a_node_that_is_cut_off_during_the_delay_spares_the_new_majority(layer, is_paused):
    cluster = Running(layer=layer)
    cluster.configure("n1", to_xml(["primitive switch stonith:fence_switch params pcmk_delay_base=n3:20s;n1:60s"]))
    cluster.run(3)
    cluster.cut("n3", "n1")
    cluster.cut("n3", "n2")
    cluster.run(10)
    assert cluster.story.requests == ["n3"]
    cluster.heal()
    cluster.cut("n1", "n2")
    cluster.cut("n1", "n3")
    if is_paused:
        cluster.node("n1").pause()
    cluster.run(20)
    cluster.node("n1").resume()
    cluster.run(10)
    assert (cluster.node("n3").powered, cluster.node("n3").boot) == (True, 1)


@pytest.mark.parametrize("layer", ["heartbeat", "corosync"])
def test_one_of_two_nodes_fences_a_peer_that_it_loses_while_the_fencing_for_a_failed_stop_is_delayed(layer):
    cluster = Running(2, layer=layer)
    cluster.configure("n1", to_xml(["primitive switch stonith:fence_switch params pcmk_delay_base=10s"]))
    cluster.run(3)
    cluster.misbehave(Misbehaviour("fails", "web", "stop", "n2", rc=1))
    cluster.computer("n2").agents.break_resource("web")
    cluster.run(2)
    assert cluster.story.requests == ["n2"]
    cluster.power_off("n2")
    cluster.run(40)
    assert cluster.places()["web"] == ["n1"]
