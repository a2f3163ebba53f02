# SPDX-License-Identifier: GPL-2.0-or-later
"""When the DC does not request a fencing, and when it does not believe in one."""

from __future__ import annotations

import pytest

from ha.attrd.msg import UpdateAttribute
from ha.ccm.msg import ArbiterChoice
from ha.cib.msg import Changed, Version
from ha.crm.core.dc.triggers import Demand
from ha.remote.msg import SessionBegun
from ha.stonith.msg import Fenced, FenceNode
from ha.te.msg import ActionDone
from tests.unit.crm.lone_dc import CONNECTION, FENCING, TWO, LoneDc
from tests.unit.pe.small_cib import operation, primitive


def targets(dc):
    return [each.target for each in dc.take(FenceNode)]


def fence(dc, target, **fields):
    dc.give("stonithd", Fenced(**{"request_id": "f", "target": target, "action": "reboot", "ok": True, **fields}))


# The peer in a two-node cluster --------------------------------------------------------------------------------------


@pytest.mark.parametrize(("has_tie_breaker", "fenced"), [(False, ["n2"]), (True, [])])
def test_the_loser_of_a_tie_breaker_does_not_fence_the_winner(has_tie_breaker, fenced):
    dc = LoneDc(nodes=TWO, options=FENCING, has_tie_breaker=has_tie_breaker)
    dc.enter("n1")
    assert targets(dc) == fenced


@pytest.mark.parametrize(("option", "fenced"), [("true", ["n2"]), ("false", [])])
def test_the_choice_of_the_arbiter_counts_only_with_fence_absent_peer(option, fenced):
    dc = LoneDc(nodes=TWO, options={**FENCING, "fence-absent-peer": option}, has_tie_breaker=True)
    dc.enter("n1")
    dc.give("ccm", ArbiterChoice(view=dc.view.id, is_chosen=True))
    assert targets(dc) == fenced


def test_the_peer_is_fenced_again_if_it_was_back_before_the_result():
    dc = LoneDc(nodes=TWO, options=FENCING)
    dc.enter("n1")
    (request,) = dc.take(FenceNode)
    fence(dc, "n2", request_id=request.request_id, is_back=True)
    dc.fire("fencing/n2")
    assert targets(dc) == ["n2"]


def test_the_fencing_of_a_peer_with_a_higher_priority_is_delayed():
    options, web = {**FENCING, "priority-fencing-delay": "10s"}, primitive("web", meta={"priority": "5"})
    dc = LoneDc(nodes=TWO, options=options, resources=web, history=[{"n2": {"web": operation("web", "start", "n2")}}])
    dc.enter("n1")
    assert [(each.race.priority, each.race.priority_delay_ms) for each in dc.take(FenceNode)] == [("lower", 10_000)]


# Fencing in a transition ---------------------------------------------------------------------------------------------


def test_a_fencing_fails_if_its_target_was_back_before_the_result():
    dc = LoneDc(members=TWO, lost=("n3",), options=FENCING)
    dc.request_event("stonith", "n3")
    (request,) = dc.take(FenceNode)
    fence(dc, "n3", request_id=request.request_id, is_back=True)
    assert [(each.ok, each.reason) for each in dc.take(ActionDone)] == [(False, "the node has rejoined meanwhile")]


@pytest.mark.parametrize("action", ["on", "reboot"])
def test_only_unfencing_marks_a_node_as_unfenced(action):
    dc = LoneDc(options=FENCING)
    dc.request_event("stonith", "n3", stonith_action=action)
    fence(dc, "n3", action=action, request_id=dc.take(FenceNode)[0].request_id)
    assert ("#node-unfenced" in [each.name for each in dc.take(UpdateAttribute)]) == (action == "on")


@pytest.mark.parametrize(("action", "version"), [("on", Version(1, 7, 0)), ("off", None), ("reboot", None)])
def test_only_unfencing_names_a_configuration_to_wait_for(action, version):
    dc = LoneDc(options=FENCING)
    dc.give("cib", Changed(generation=9, version=Version(1, 7, 3), digest="", sections=("status",)))
    dc.request_event("stonith", "n3", stonith_action=action)
    assert [each.cib_version for each in dc.take(FenceNode)] == [version]


@pytest.mark.parametrize(("digests", "recorded"), [("old", ["old"]), ("new", ["old", "new"])])
def test_a_pending_unfencing_serves_a_later_action_only_for_the_same_devices(digests, recorded):
    dc = LoneDc(options=FENCING)
    for each in ("old", digests):
        dc.request_event("stonith", "n3", stonith_action="on", digests_all=each)
    for request in dc.take(FenceNode):
        fence(dc, "n3", action="on", request_id=request.request_id)
    assert [each.value for each in dc.take(UpdateAttribute) if each.name == "#digests-all"] == recorded


@pytest.mark.parametrize(("ok", "demand"), [(True, Demand.DUE), (False, Demand.NONE)])
def test_a_fencing_by_someone_else_needs_a_scheduler_run_only_if_it_has_worked(ok, demand):
    dc = LoneDc(options=FENCING)
    dc.dc.triggers.on_run_began()
    fence(dc, "n3", ok=ok)
    assert dc.dc.triggers.demand is demand


def test_only_an_equal_request_is_answered_by_a_pending_one():
    dc = LoneDc(options=FENCING)
    for node, action in (("n2", "reboot"), ("n3", "reboot"), ("n3", "on"), ("n3", "reboot")):
        dc.request_event("stonith", node, stonith_action=action)
    sent = [(each.target, each.action) for each in dc.take(FenceNode)]
    assert sent == [("n2", "reboot"), ("n3", "reboot"), ("n3", "on")]


def test_a_request_to_shut_down_that_arrives_after_the_loss_does_not_spare_the_node_its_fencing():
    dc = LoneDc(members=TWO, lost=("n3",), options=FENCING).dc
    for node in ("n2", "n3"):
        dc.departures.on_shutdown_requested(node)
    assert [name for name, each in dc.status.copy.nodes.items() if each.shutting_down] == ["n2"]


# Remote nodes --------------------------------------------------------------------------------------------------------


def connected():
    """Return a DC whose member n3 is connected to the remote node r1, which runs web."""
    dc = LoneDc(options=FENCING)
    dc.report("n3", dc.result("r1", "start", agent=CONNECTION))
    dc.report("n3", SessionBegun(node="r1", session="s1"))
    dc.report("n3", dc.result("web", "start", node="r1"))
    return dc


def failures(dc, node):
    return list(dc.dc.status.copy.nodes[node].failures())


def test_the_fencing_of_a_remote_node_fails_no_connection_that_has_stopped():
    dc = connected()
    dc.report("n3", dc.result("r1", "stop", agent=CONNECTION))
    fence(dc, "r1", life="s1")
    assert not dc.dc.status.copy.is_active("r1", "web")
    assert failures(dc, "n3") == []


def test_the_fencing_of_a_remote_node_fails_no_connection_on_a_lost_host():
    dc = connected()
    dc.change_view(*TWO)
    dc.dc.remote_nodes.on_fenced("r1")
    assert dc.dc.status.copy.is_active("n3", "r1")
    assert failures(dc, "n3") == []


def test_the_fencing_of_a_remote_node_does_not_count_while_an_action_for_its_next_session_is_pending():
    dc = connected()
    dc.report("n3", dc.result("r1", "stop", agent=CONNECTION))
    dc.report("n2", dc.result("r1", "start", agent=CONNECTION))
    assert dc.request("start", "db", "r1", router="n2") == ""
    fence(dc, "r1", life="s1")
    assert dc.dc.status.copy.is_active("r1", "db")
