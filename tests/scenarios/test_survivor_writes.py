# SPDX-License-Identifier: GPL-2.0-or-later
"""What agents can do on the survivor of two nodes: change the configuration, set attributes, and hang in a monitor."""

from __future__ import annotations

import pytest
from lxml import etree
from msgspec.structs import replace

from ha.attrd.msg import UpdateAttribute, Updated
from ha.cib.msg import StillWaiting, Write, Written
from ha.sim.agents import Misbehaviour
from ha.sim.cluster import Cluster
from ha.sim.configuration import to_xml
from ha.sim.power import SwitchFault
from ha.sim.programs import Program
from ha.sim.stack import make_world
from ha.stonith.msg import ConfirmFenced

pytestmark = pytest.mark.heavy  # `make test` has test_survivor.py, and the unit tests of held changes

NODES = ["n1", "n2"]
SWITCH = "primitive switch stonith:fence_switch"
FENCED = "stonith-enabled=true stonith-timeout=10min"
UNFENCED = "stonith-enabled=false"


class Call:
    """A program that has sent a request, and waits."""

    def __init__(self, pair, worker, request):
        self.replies = []
        self.program = Program("agent", pair.process(pair.survivor, worker), self.replies.append)
        self.program.send(request)

    @property
    def outcome(self):
        return next((each for each in self.replies if isinstance(each, Written | Updated)), None)


class Pair(Cluster):
    """An idle pair. The resource db runs on `survivor`, and times out after 4 s of a hanging monitor."""

    def __init__(self, layer="heartbeat", *, survivor_is_dc=True, properties=FENCED, **options):
        super().__init__(make_world(NODES, {"ground": layer, **options}, seed=1))
        self.start(NODES)
        self.run_until_idle()
        dc = self.state("n1").dc
        self.survivor, self.peer = sorted(NODES, key=lambda node: (node == dc) != survivor_is_dc)
        db = "primitive db ocf:heartbeat:Dummy op monitor interval=2s timeout=4s"
        self.configure(dc, to_xml([f"property {properties}", SWITCH, db, f"location home db 100: {self.survivor}"]))
        self.run_until_idle()

    def run(self, seconds):
        self.world.run_for(round(seconds * 1000))

    def lose_peer(self, fault=None, *, by_partition=False):
        """Return as soon as the survivor has a view without its peer."""
        self.break_switch(fault or slow(40))
        view = self.state(self.survivor).view
        self.isolate(self.survivor) if by_partition else self.power_off(self.peer)
        while self.state(self.survivor).view == view:
            self.run(0.05)

    def set(self, value, name="note"):
        write = self.merging(to_xml([f"property {name}={value}"]))
        return Call(self, "cib", replace(write, wants_progress=True))

    def value(self, name="note"):
        return etree.fromstring(self.query(self.survivor).xml).xpath(f"string(//nvpair[@name='{name}']/@value)")

    def set_transient(self, node, value):
        return Call(self, "attrd", UpdateAttribute(request_id=self.request_id(), node=node, name="lsn", value=value))

    def await_outcome(self, call, seconds):
        self.world.run_while(lambda: call.outcome is None, round(seconds * 1000))
        assert call.outcome is not None, "the call still waits"
        return call.outcome

    def confirm(self):
        Call(self, "stonithd", ConfirmFenced(request_id=self.request_id(), target=self.peer))

    def logged(self, text):
        return sum(text in str(line) for line in self.world.trace)

    @property
    def has_failed(self):
        return "db_last_failure_0" in (cib := self.query(self.survivor).xml) or "fail-count-db" in cib


def slow(seconds):
    return SwitchFault("slow", extra_ms=seconds * 1000)


@pytest.fixture(params=["heartbeat", "corosync"])
def layer(request):
    return request.param


@pytest.fixture(params=[True, False], ids=["dc", "other"])
def is_dc(request):
    return request.param


# Changes of the configuration ----------------------------------------------------------------------------------------


def test_a_change_waits_unseen_at_every_moment_and_succeeds_with_the_fencing(layer, is_dc):
    pair = Pair(layer, survivor_is_dc=is_dc)
    pair.power_off(pair.peer)
    calls = [pair.set("in-the-deadtime", "first")]
    pair.lose_peer(slow(45))
    calls.append(pair.set("early"))
    pair.run(20)
    calls.append(pair.set("late"))
    pair.run(20)
    assert [call.outcome for call in calls] == [None] * 3 and pair.value() == pair.value("first") == ""
    assert all(sum(isinstance(each, StillWaiting) for each in call.replies) >= 4 for call in calls)
    assert [pair.await_outcome(call, 20).outcome for call in calls] == ["committed"] * 3
    assert (pair.value("first"), pair.value()) == ("in-the-deadtime", "late")


def test_no_change_is_refused_between_the_fencing_and_the_next_primary(layer):
    pair = Pair(layer)
    pair.lose_peer(slow(1))
    pair.world.run_while(lambda: not pair.logged(f"{pair.peer} is fenced"), 5_000)
    calls = []
    for number in range(40):
        calls.append(pair.set(number))
        pair.run(0.001)
    assert {pair.await_outcome(call, 5).outcome for call in calls} == {"committed"} and pair.value() == "39"


def test_a_change_outlasts_a_long_deadtime(is_dc):
    pair = Pair(survivor_is_dc=is_dc, deadtime="25")
    pair.power_off(pair.peer)
    assert pair.await_outcome(pair.set(1), 40).outcome == "committed"


def test_a_failed_attempt_refuses_changes_until_the_next_one(layer):
    pair = Pair(layer)
    pair.lose_peer(SwitchFault("fails"))
    refusal = pair.await_outcome(pair.set(1), 5)
    assert (refusal.outcome, refusal.rc) == ("refused", 106) and "the switch refused" in refusal.reason
    assert pair.await_outcome(pair.set(2), 0.01).reason == refusal.reason
    pair.behave()
    pair.break_switch(slow(5))
    pair.run(2)
    assert pair.value() == "" and pair.await_outcome(pair.set(3), 30).outcome == "committed"


def test_a_change_that_the_peer_may_have_is_not_called_refused(is_dc):
    pair = Pair(survivor_is_dc=is_dc)
    pair.power_off(pair.peer)
    call = pair.set(1)
    pair.lose_peer(SwitchFault("fails"))
    outcome = pair.await_outcome(call, 20)
    assert (outcome.outcome, outcome.rc, pair.value()) == ("unknown", 124, "") and "switch refused" in outcome.reason


@pytest.mark.parametrize(
    ("properties", "reason"),
    [("maintenance-mode=true", "maintenance-mode is set"), (UNFENCED, "configuration: this partition has no quorum")],
)
def test_a_change_does_not_wait_if_no_fencing_is_attempted(properties, reason):
    pair = Pair(properties=properties)
    pair.lose_peer()
    refusal = pair.await_outcome(pair.set(1), 0.1)
    assert refusal.rc == 106 and refusal.reason.endswith(reason)


def test_a_change_is_refused_without_a_fence_device():
    pair = Pair()
    pair.write(pair.survivor, Write(request_id="delete", operation="delete", xpath="//primitive[@id='switch']"))
    pair.run(1)
    pair.lose_peer()
    assert pair.await_outcome(pair.set(1), 10).rc == 106


def test_a_change_succeeds_when_the_split_heals(layer, is_dc):
    pair = Pair(layer, survivor_is_dc=is_dc)
    pair.lose_peer(SwitchFault("hangs"), by_partition=True)
    pair.run(1)
    cib = pair.query(pair.survivor).xml.replace("<constraints>", "<constraints><!--kept-->")
    calls = [Call(pair, "cib", Write(request_id="whole", operation="replace", xml=cib)), pair.set(1), pair.set(2)]
    pair.run(3)
    pair.heal()
    assert [pair.await_outcome(call, 10).outcome for call in calls] == ["committed"] * 3
    assert pair.value() == "2" and "<!--kept-->" in pair.query(pair.peer).xml


@pytest.mark.parametrize("fault", ["hangs", "fails"])
def test_a_change_succeeds_with_the_operators_confirmation(layer, fault):
    pair = Pair(layer)
    pair.lose_peer(SwitchFault(fault))
    pair.run(6)
    pair.confirm()
    pair.world.run_while(lambda: not pair.logged(f"{pair.peer} is fenced"), 1_000)
    assert pair.await_outcome(pair.set(1), 1).outcome == "committed"


@pytest.mark.parametrize("worker", ["crmd", "stonithd", "ccm"])
def test_the_wait_outlasts_the_restart_of_a_worker(worker):
    pair = Pair()
    pair.lose_peer(slow(10))
    call = pair.set(1)
    pair.run(2)
    pair.kill(pair.survivor, worker)
    assert pair.await_outcome(call, 30).outcome == "committed"


def test_a_restarted_cib_holds_the_retry_of_a_change_that_was_taken_back():
    pair = Pair()
    pair.power_off(pair.peer)
    write = pair.merging(to_xml(["property note=1"]))
    Call(pair, "cib", write)
    pair.lose_peer(slow(10))
    pair.run(1)
    pair.kill(pair.survivor, "cib")
    pair.run(0.5)
    assert pair.await_outcome(Call(pair, "cib", write), 15).outcome == "committed" and pair.value() == "1"


# Transient attributes ------------------------------------------------------------------------------------------------


@pytest.mark.parametrize("properties", [FENCED, UNFENCED])
def test_transient_attributes_do_not_wait(layer, is_dc, properties):
    pair = Pair(layer, survivor_is_dc=is_dc, properties=properties)
    pair.power_off(pair.peer)
    in_deadtime = pair.set_transient(pair.survivor, "1")
    pair.lose_peer()
    pair.set(1)
    assert pair.await_outcome(in_deadtime, 0.1).rc == 0
    for node in NODES:
        assert pair.await_outcome(pair.set_transient(node, node), 0.1).rc == 0
    pair.run(5)
    for node in NODES:
        assert f'"lsn" value="{node}"' in pair.query(pair.survivor, f"/cib/status/node_state[@uname='{node}']").xml


# Monitors ------------------------------------------------------------------------------------------------------------

HANGS = Misbehaviour("hangs", "db", "monitor")


def test_a_hanging_monitor_fails_only_in_a_run_that_begins_after_the_fencing(layer, is_dc):
    pair = Pair(layer, survivor_is_dc=is_dc)
    pair.misbehave(HANGS)
    pair.lose_peer(slow(30))
    pair.world.run_while(lambda: not pair.logged(f"{pair.peer} is fenced"), 50_000)
    pair.run(3.9)
    assert not pair.has_failed and pair.logged("this is not a failure") == 1
    pair.run(7)
    assert pair.has_failed


def test_an_excused_timeout_does_not_surface_at_the_next_join():
    pair = Pair()
    pair.lose_peer(SwitchFault("hangs"), by_partition=True)
    pair.misbehave(Misbehaviour("hangs", "db", "monitor", count=2))
    pair.run(14)
    pair.kill(pair.survivor, "lrmd")
    pair.kill(pair.survivor, "crmd")
    pair.heal()
    pair.run(10)
    assert pair.logged("this is not a failure") == 1 and not pair.has_failed


def test_a_first_run_that_times_out_is_requested_again():
    pair = Pair(properties=UNFENCED)
    pair.lose_peer()
    pair.run(1)
    pair.misbehave(Misbehaviour("fails", "db", "monitor", rc=7, count=1))
    pair.misbehave(Misbehaviour("hangs", "db", "monitor", count=3))
    pair.run(40)
    cib = pair.query(pair.survivor).xml
    assert 'name="fail-count-db#monitor_2000" value="1"' in cib and 'op-status="2"' not in cib
    assert pair.places()["db"] == [pair.survivor] and "db_monitor_2000" in cib
    assert pair.logged("this is not a failure") == 1


@pytest.mark.parametrize(("policy", "fails"), [("stop", False), ("ignore", True)])
def test_without_fencing_a_timeout_counts_only_if_quorum_is_ignored(policy, fails):
    pair = Pair(properties=f"{UNFENCED} no-quorum-policy={policy}")
    pair.lose_peer()
    pair.run(1)
    pair.misbehave(HANGS)
    pair.run(30)
    assert pair.has_failed == fails


def test_where_quorum_is_ignored_a_timeout_is_excused_only_after_a_refused_change():
    pair = Pair(properties=f"{UNFENCED} no-quorum-policy=ignore")
    pair.lose_peer()
    pair.run(1)
    pair.misbehave(HANGS)
    for _ in range(20):
        call = pair.set("DISCONNECT")
        pair.run(1)
        assert call.outcome.rc == 106
    assert not pair.has_failed
    pair.run(15)
    assert pair.has_failed
