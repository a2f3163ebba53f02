# SPDX-License-Identifier: GPL-2.0-or-later
"""The DC's assertions of single instance: each fails for an unsafe action, and none for its legitimate neighbours."""

from __future__ import annotations

import pytest
from msgspec.structs import replace

from ha.crm.core.dc.safety_rules import assert_may_fence_peer
from ha.remote.msg import SessionBegun
from ha.stonith.msg import Fenced, FenceNode
from tests.unit.crm.lone_dc import CONNECTION, FENCING, TWO, LoneDc
from tests.unit.pe.small_cib import operation, primitive

ANONYMOUS = {"clone": "0", "globally_unique": "false", "clone_max": "3"}
UNIQUE = {**ANONYMOUS, "globally_unique": "true"}
PROMOTABLE = {**ANONYMOUS, "promoted_max": "1"}
DEVICE = {"class": "stonith", "provider": "", "type": "fence_switch"}
WEB_ON_N3 = [{"n3": {"web": operation("web", "start", "n3")}}]


def alone(policy="stop", **contents):
    """Return the DC of a partition without quorum."""
    return LoneDc(members=("n1",), lost=("n2", "n3"), options={**FENCING, "no-quorum-policy": policy}, **contents)


# Starts --------------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(("task", "rc"), [("start", 0), ("monitor", 0), ("monitor", 8), ("migrate_from", 0)])
def test_a_start_fails_while_a_member_runs_the_resource(task, rc):
    dc = LoneDc(options=FENCING)
    dc.report("n3", dc.result("web", task, rc))
    with pytest.raises(AssertionError, match="start of web on n2 while it is active on n3"):
        dc.request("start", "web", "n2")


def test_a_start_fails_while_another_is_pending():
    dc = LoneDc(members=("n1", "n2", "n3"), options=FENCING)
    dc.request("start", "web", "n3")
    with pytest.raises(AssertionError, match="which this transition has also started on n3"):
        dc.request("start", "web", "n2")


def test_a_start_fails_beside_a_start_that_has_outlasted_its_transition():
    dc = LoneDc(options=FENCING)
    dc.request("start", "web", "n3")
    dc.dc.dispatcher.detach_all()
    dc.dc.transition.on_ended()
    with pytest.raises(AssertionError, match="while it is active on n3"):
        dc.request("start", "web", "n2")


@pytest.mark.parametrize("end", ["stop", "migrate_to"])
def test_a_resource_may_start_once_it_has_left_its_node(end):
    dc = LoneDc(options=FENCING)
    dc.has_run("n3", "web", "start", end)
    dc.request("start", "web", "n2")
    assert dc.orders() == ["start web"]


def test_a_resource_may_start_after_a_failed_stop_because_that_can_be_ignored():
    dc = LoneDc(options=FENCING)
    dc.has_run("n3", "web", "start")
    dc.report("n3", dc.result("web", "stop", 1))
    dc.request("start", "web", "n2")
    assert dc.orders() == ["start web"]


def test_only_an_anonymous_instance_may_start_twice():
    dc = LoneDc(options=FENCING)
    dc.has_run("n3", "web", "start")
    dc.has_run("n3", "ip:0", "start")
    dc.request("start", "web", "n2", **ANONYMOUS)
    dc.request("start", "ip:1", "n2", **UNIQUE)
    assert dc.orders() == ["start web", "start ip:1"]
    with pytest.raises(AssertionError, match="ip:0 on n2 while it is active on n3"):
        dc.request("start", "ip:0", "n2", **UNIQUE)


def test_a_start_fails_until_the_lost_node_of_the_resource_is_fenced():
    unfenced, fenced = (LoneDc(members=TWO, lost=("n3",), history=WEB_ON_N3, options=FENCING) for _ in range(2))
    with pytest.raises(AssertionError, match="while it is active on n3"):
        unfenced.request("start", "web", "n2")
    fenced.give("stonithd", Fenced(request_id="f", target="n3", action="reboot", ok=True))
    fenced.request("start", "web", "n2")
    assert fenced.orders() == ["start web"]


@pytest.mark.parametrize(
    ("agent", "meta"),
    [(DEVICE, {}), (CONNECTION, {}), (None, {"requires": "quorum"}), (None, {"requires": "nothing"})],
    ids=["fence device", "connection", "requires quorum", "requires nothing"],
)
def test_what_does_not_require_fencing_may_start_before_it(agent, meta):
    resources = primitive("web", meta=meta)
    dc = LoneDc(members=TWO, lost=("n3",), history=WEB_ON_N3, options=FENCING, resources=resources)
    assert dc.request("start", "web", "n2", **({"agent": agent} if agent else {})) == ""


def test_without_fencing_a_start_fails_until_the_takeover_grace_has_expired():
    def after(wait_ms):
        dc = LoneDc(history=WEB_ON_N3, options={"takeover-grace": "10s"}, late=("n3",))
        dc.enter(*TWO)
        dc.now += wait_ms
        dc.fire("grace/n3")
        return dc

    with pytest.raises(AssertionError, match="while it is active on n3"):
        after(9_000).request("start", "web", "n2")
    assert after(10_000).request("start", "web", "n2") == ""


def test_a_start_fails_while_a_connected_remote_node_runs_the_resource():
    dc = LoneDc(options=FENCING)
    dc.report("n3", dc.result("r1", "start", agent=CONNECTION))
    dc.report("n3", SessionBegun(node="r1", session="s1"))
    dc.report("n3", dc.result("web", "start", node="r1"))
    with pytest.raises(AssertionError, match="while it is active on r1"):
        dc.request("start", "web", "n2")


@pytest.mark.parametrize("change", ["abort", "query", "options"])
def test_an_action_is_not_judged_by_facts_that_the_scheduler_did_not_have(change):
    dc = LoneDc(options=FENCING)
    dc.has_run("n3", "web", "start")
    dc.begin_transition()
    if change == "abort":
        dc.dc.triggers.request_run("a test")
    elif change == "query":
        dc.dc.cib.query("configuration")
    else:
        known = dc.machine.member.configuration
        known.update(replace(known.current, probe_ms=1), dc.now)
    assert dc.request("start", "web", "n2") == ""


# Quorum --------------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("policy", "task", "meta"),
    [("stop", "start", {}), ("stop", "start", PROMOTABLE), ("demote", "start", {}), ("demote", "promote", PROMOTABLE)],
)
def test_an_activation_fails_without_quorum(policy, task, meta):
    with pytest.raises(AssertionError, match=f"{task} of web on n1 without quorum"):
        alone(policy).request(task, "web", "n1", **meta)


@pytest.mark.parametrize(("policy", "meta"), [("ignore", {}), ("freeze", {}), ("demote", PROMOTABLE)])
def test_a_policy_may_allow_a_start_without_quorum(policy, meta):
    assert alone(policy).request("start", "web", "n1", **meta) == ""


def test_a_resource_that_requires_nothing_may_start_without_quorum():
    assert alone(resources=primitive("web", meta={"requires": "nothing"})).request("start", "web", "n1") == ""


# Promotions ----------------------------------------------------------------------------------------------------------


def promoted_on_n3(name="db", **contents):
    dc = LoneDc(options=FENCING, **contents)
    dc.has_run("n3", name, "start", "promote")
    return dc


def test_a_promotion_fails_beyond_promoted_max():
    with pytest.raises(AssertionError, match="promote of db on n2 exceeds promoted-max=1: n2, n3"):
        promoted_on_n3().request("promote", "db", "n2", **PROMOTABLE)
    with pytest.raises(AssertionError, match="exceeds promoted-max=1"):
        promoted_on_n3("db:1").request("promote", "db:0", "n2", **PROMOTABLE | UNIQUE)


def test_a_pending_promotion_counts_towards_promoted_max():
    dc, two = promoted_on_n3(), PROMOTABLE | {"promoted_max": "2"}
    dc.request("promote", "db", "n2", **two)
    assert dc.orders() == ["promote db"]
    with pytest.raises(AssertionError, match="exceeds promoted-max=2: n1, n2, n3"):
        dc.request("promote", "db", "n1", **two)


def test_an_instance_may_be_promoted_again_or_after_the_demotion_of_another():
    assert promoted_on_n3().request("promote", "db", "n3", **PROMOTABLE) == ""
    dc = promoted_on_n3()
    dc.has_run("n3", "db", "demote")
    assert dc.request("promote", "db", "n2", **PROMOTABLE) == ""


def test_an_instance_in_maintenance_does_not_count_towards_promoted_max():
    dc = promoted_on_n3(transient={"n3": {"maintenance": "true"}})
    assert dc.request("promote", "db", "n2", **PROMOTABLE) == ""


# Fencing -------------------------------------------------------------------------------------------------------------


def test_fencing_fails_while_it_is_disabled():
    with pytest.raises(AssertionError, match="fencing of n3 while fencing is disabled"):
        LoneDc().request_event("stonith", "n3")


@pytest.mark.parametrize("policy", ["stop", "freeze", "demote", "fence"])
def test_the_fencing_of_a_lost_node_fails_without_quorum(policy):
    with pytest.raises(AssertionError, match="fencing of n3 without quorum"):
        alone(policy).request_event("stonith", "n3")


@pytest.mark.parametrize(
    ("policy", "target", "action"), [("ignore", "n3", "reboot"), ("stop", "n1", "reboot"), ("stop", "n3", "on")]
)
def test_some_fencing_needs_no_quorum(policy, target, action):
    dc = alone(policy)
    dc.request_event("stonith", target, stonith_action=action)
    assert [(each.target, each.action) for each in dc.take(FenceNode)] == [(target, action)]


@pytest.mark.parametrize(
    ("cluster", "text"),
    [
        ({"members": ("n1",), "options": FENCING}, "n2 is not the lost one of two nodes"),
        ({"nodes": TWO, "options": FENCING}, "n2 is not the lost one of two nodes"),
        ({"nodes": TWO, "members": ("n1",)}, "while fencing is disabled"),
        (
            {"nodes": TWO, "members": ("n1",), "options": FENCING, "has_tie_breaker": True},
            "tie-breaker may have chosen",
        ),
    ],
)
def test_the_fencing_of_the_peer_fails_unless_one_of_two_nodes_may_decide_alone(cluster, text):
    member = LoneDc(**cluster).machine.member
    with pytest.raises(AssertionError, match=text):
        assert_may_fence_peer("n2", member.membership, member.configuration.current, member.context.settings)
