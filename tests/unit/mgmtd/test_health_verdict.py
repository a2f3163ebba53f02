# SPDX-License-Identifier: GPL-2.0-or-later
"""The decision of a health check, from evidence and a CIB."""

import pytest
from msgspec.structs import replace

from ha.ccm.msg import Member, MembershipEvent, View, ViewId
from ha.cib.msg import Version
from ha.client.health.model import Answers, Silent
from ha.client.health.placement import placement_of
from ha.client.health.verdict import dc_version, node_objection, resource_objection
from ha.crm.msg import State
from ha.haresources.msg import GroupLine, Holding
from ha.lrm.core.activities import activities
from ha.lrm.msg import OperationResult, Resource, RunOperation
from ha.pe.view import view_of
from tests.unit.cli.survivor import survivor_cib
from tests.unit.pe.small_cib import NOW, cib, operation, primitive, running

NODES = ("n1", "n2", "n3")
VIEW, NEWER = ViewId(4, "n1"), ViewId(5, "n2")
PROMOTABLE = '<meta_attributes id="p"><nvpair id="p-p" name="promotable" value="true"/></meta_attributes>'
RESOURCES = f'<group id="web">{primitive("vip")}{primitive("site")}</group><clone id="dbs">{PROMOTABLE}{primitive("db")}</clone>'  # noqa: E501
IGNORE = {"no-quorum-policy": "ignore"}


def crmd(node, view=VIEW, fsm="S_NOT_DC", dc="n2"):
    return State(request_id="", node=node, fsm=fsm, dc=dc, view=view)


def answers(members=NODES, quorate=True, event="NEW_MEMBERSHIP", lrmd=None, **changed):
    view = View(VIEW, tuple(Member(name, 1) for name in members), quorate, votes=dict.fromkeys(NODES, 1))
    states = {"vip": "started", "site": "started", "db": "promoted"} | (lrmd or {})
    found = Answers(MembershipEvent(event=event, view=view), crmd("n1"), (crmd("n2"),), states)
    return replace(found, **changed)


def promoted(node):
    return {node: {"db": operation("db", "promote", node)}}


def placement(*more, **options):
    history = [running("vip", "n1"), running("site", "n1"), promoted("n1"), *more]
    return placement_of(view_of(cib(nodes=NODES, resources=RESOURCES, history=history, **options), NOW), "n1")


ALONE = answers(["n1"], quorate=False, event="INVALID", witnesses=())


@pytest.mark.parametrize(
    ("evidence", "options", "cause"),
    [
        (answers(), {}, ""),
        (answers(["n1"], witnesses=()), {}, ""),  # one of two nodes, after it has fenced the other
        (ALONE, {"options": IGNORE, "lost": ["n2", "n3"], "quorum": False}, ""),
        (ALONE, {"options": IGNORE | {"stonith-enabled": "true"}, "lost": ["n2"], "quorum": False}, "no quorum"),
        (ALONE, {}, "no quorum"),
        (ALONE, {"options": {"no-quorum-policy": "freeze"}}, "no quorum"),
        (Silent("cib does not answer"), {}, "cib does not answer"),
        (answers(event="NOT_PRIMARY"), {}, "lost contact"),
        (answers(membership=MembershipEvent(event="EVICTED", view=None)), {}, "not a member"),
        (answers(witnesses=()), {}, "too few members"),
        (answers(witnesses=(crmd("n2", NEWER), crmd("n3", NEWER))), {}, "too few members"),  # just thawed
        (answers(witnesses=(crmd("n2", None, dc="n3"),)), {}, "too few members"),
        (answers(witnesses=(crmd("n2", None, fsm=""),)), {}, "too few members"),  # the own crmd refused to relay
        (answers(crmd=crmd("n1", fsm="S_PENDING")), {}, "follows no DC"),
        (answers(crmd=crmd("n1", NEWER)), {}, "follows no DC"),
        (answers(), {"transient": {"n1": {"standby": "on"}}}, "standby"),
        (answers(), {"transient": {"n1": {"shutdown": "1"}}}, "shutting down"),
        (answers(), {"down": ["n1"]}, "not online"),
    ],
)
def test_a_node_needs_fresh_proof_that_it_may_run_resources(evidence, options, cause):
    found = node_objection(evidence, placement(**options))
    assert (cause in found, bool(found)) == (True, bool(cause)), found
    if cause:
        assert resource_objection(evidence, placement(**options), "vip", promoted=False) == found


@pytest.mark.parametrize(
    ("fsm", "view", "counts"), [("S_IDLE", VIEW, True), ("S_INTEGRATION", VIEW, False), ("S_IDLE", NEWER, False)]
)
def test_the_version_of_the_dc_counts_once_all_have_joined(fsm, view, counts):
    dc = replace(crmd("n2", view, fsm), version=Version(0, 7, 1))
    assert dc_version(answers(witnesses=(crmd("n3"), dc))) == (dc.version if counts else None)


def test_a_missing_cib_is_a_no():
    assert "no up-to-date CIB" in node_objection(answers(), None)


FAILED = {"n1": {"site": operation("site", "monitor", "n1", interval_ms=10_000, rc=1, call=3, name="site_failure")}}


@pytest.mark.parametrize(
    ("resource", "lrmd", "history", "cause"),
    [
        ("web", {}, [], ""),
        ("vip", {"site": "stopping"}, [], ""),
        ("web", {"site": "stopping"}, [], "site is stopping"),
        ("web", {"vip": "starting"}, [], "vip is starting"),
        ("site", {"site": "failed"}, [], "site is failed"),
        ("site", {}, [FAILED], "site has failed"),
        ("vip", {}, [running("vip", "n2")], "several nodes"),
        ("db promoted", {}, [running("db", "n2")], ""),
        ("dbs promoted", {}, [], ""),
        ("dbs", {"db": "started"}, [], ""),
        ("dbs promoted", {"db": "started"}, [], "not promoted"),
        ("dbs promoted", {"db": "promoting"}, [], "not promoted"),
        ("dbs promoted", {"db": "demoting"}, [], "demoting"),
        ("db promoted", {}, [promoted("n2")], "not promoted"),
        ("web promoted", {}, [], "not promoted"),
    ],
)
def test_lrmd_and_the_cib_must_both_have_the_resource_in_its_role(resource, lrmd, history, cause):
    name, _, role = resource.partition(" ")
    found = resource_objection(answers(lrmd=lrmd), placement(*history), name, promoted=bool(role))
    assert (cause in found, bool(found)) == (True, bool(cause)), found


@pytest.mark.parametrize(("state", "cause"), [("running", ""), ("stopping", "ip/24 is stopping on this node")])
def test_a_group_of_haresources_must_be_running(state, cause):
    groups = [GroupLine(key="ip/24", home="a", state=state)]
    holding = Holding(hold="all", phase="stable", peer="b", peer_state="up", peer_hold="none", groups=groups)
    assert resource_objection(holding, None, "ip/24", promoted=False) == cause


@pytest.mark.parametrize(
    ("done", "pending", "state"),
    [
        ("probe:7", "", None),
        ("probe:7", "start", "starting"),
        ("probe:8", "", "promoted"),
        ("start:0 monitor:0", "", "started"),
        ("start:0 monitor:190", "monitor", "started"),
        ("start:0 monitor:7", "", "failed"),
        ("start:0 monitor:1 monitor:0", "", "failed"),
        ("start:1", "", "failed"),
        ("monitor:7 start:0", "", "started"),
        ("promote:0 monitor:8 notify:0", "", "promoted"),
        ("promote:0 monitor:0", "", "started"),
        ("promote:0", "demote", "demoting"),
        ("start:0", "stop start", "stopping"),
        ("migrate_to:0", "", "stopping"),
        ("monitor:1 stop:0", "", None),
    ],
)
def test_lrmd_derives_a_state_from_results_and_pending_operations(done, pending, state):
    resource = Resource("r", "ocf", "Dummy")
    results = [
        OperationResult(
            resource=resource, operation=name.replace("probe", "monitor"), interval_ms=1000 * (name == "monitor"),
            call_id=number, rc=int(code), status="done",
        )
        for number, (name, code) in enumerate((word.split(":") for word in done.split()), 1)
    ]  # fmt: skip
    orders = [RunOperation(resource=resource, operation=name, timeout_ms=1) for name in pending.split()]
    assert activities(results, orders).get("r") == state


@pytest.mark.parametrize(("is_survivor", "keeps"), [(True, True), (True, False), (False, True)])
def test_a_survivor_serves_what_it_keeps(is_survivor, keeps):
    view = replace(ALONE.membership.view, is_survivor=is_survivor)
    evidence = replace(ALONE, membership=MembershipEvent(event="INVALID", view=view), activities={"kept": "started"})
    placed = placement_of(view_of(survivor_cib(keeps=keeps).encode(), NOW), "n1")
    wanted = "" if is_survivor and keeps else "this node has no quorum"
    assert resource_objection(evidence, placed, "kept", promoted=False) == wanted
    assert resource_objection(evidence, placed, "theirs", promoted=False)
    assert (not node_objection(evidence, replace(placed, would_survive=True))) == is_survivor


@pytest.mark.parametrize(
    ("witnesses", "would_survive", "is_healthy"),
    [
        ((), True, True),
        ((crmd("n2", None, fsm=""),), True, True),
        ((crmd("n2", NEWER),), True, False),
        ((), False, False),
    ],
)
def test_a_silent_peer_is_no_objection_if_it_cannot_take_over(witnesses, would_survive, is_healthy):
    placed = replace(placement(), would_survive=would_survive)
    assert (not node_objection(answers(["n1", "n2"], witnesses=witnesses), placed)) == is_healthy


def test_the_cib_of_a_survivor_counts_while_it_waits_for_the_fencing():
    waiting = replace(crmd("n1", fsm="S_INTEGRATION", dc="n1"), version=Version(0, 1, 2))
    survivor = MembershipEvent(event="INVALID", view=replace(ALONE.membership.view, is_survivor=True))
    assert dc_version(replace(ALONE, crmd=waiting)) is None
    assert dc_version(replace(ALONE, crmd=waiting, membership=survivor)) == waiting.version
