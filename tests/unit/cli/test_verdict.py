# SPDX-License-Identifier: GPL-2.0-or-later
"""The verdict: a healthy cluster is well, and each condition that is violated or unchecked changes that."""

import pytest
from lxml import etree
from msgspec.structs import replace

from ha.cib.language.digests import operation_digest
from ha.cib.model.version import version_of
from ha.cli.render.screen import Screen
from ha.cli.render.status import status_lines
from ha.client.source.member_reports import MemberReport
from ha.client.status.observations import Observations
from ha.client.status.verdict import judge
from ha.crm.msg import NodeReport, RestartLoop, RunningAction, State
from ha.lrm.msg import OperationLine, RecurringLine
from ha.pe.view import view_of
from ha.rmd.msg import WorkerLine
from ha.stonith.msg import FencingStatus
from tests.unit.pe.small_cib import DUMMY, NOW, absent, cib, operation, primitive, running

NODES = ("n1", "n2", "n3")
A, B = primitive("a"), primitive("b")
STOPPED_A = primitive("a", meta={"target-role": "Stopped"})
MONITOR = RecurringLine(resource_id="a", operation="monitor", interval_ms=10_000, timeout_ms=20_000, late_ms=-500)
NO_FINDINGS = FencingStatus(request_id="", enabled=True, nodes=[], drills=[], findings=[], drill_interval_ms=0)
SWITCH = 'class="stonith" type="fence_dummy"'


def on(node, name="a"):
    return running(name, node) | absent(name, [each for each in NODES if each != node])


def cluster(*, resources=A, history=None, fenced="n1 n2 n3", constraints="", **parts):
    """Return a CIB in which `a` runs on n2. The fence device runs on n1."""
    hosts = f'<nvpair id="hosts" name="pcmk_host_list" value="{fenced}"/>'
    switch = f'<primitive id="switch" {SWITCH}><instance_attributes id="i">{hosts}</instance_attributes></primitive>'
    parts.setdefault("options", {"stonith-enabled": "true"})
    history = [*(history or [on("n2")]), absent("switch", NODES)]
    constraints += '<rsc_location id="home" rsc="switch" node="n1" score="100"/>'
    history.append({"n1": {"switch": operation("switch", "start", "n1", call=2, name="switch_start_0")}})
    text = cib(nodes=NODES, resources=switch + resources, history=history, constraints=constraints, **parts).decode()
    text = text.replace(f'id="switch" {DUMMY}', f'id="switch" {SWITCH}')
    root = etree.fromstring(text)
    for entry in root.iterfind(".//lrm_resource[@id='switch']/lrm_rsc_op"):
        entry.set("op-digest", operation_digest({"pcmk_host_list": fenced}))
    root.attrib.update({"admin_epoch": "0", "epoch": "5", "num_updates": "1"})
    return etree.tostring(root)


def member(node, release="0.5.0", **report):
    report.setdefault("recurring", (MONITOR,) if node == "n2" else ())
    state = State(request_id="", node=node, fsm="S_NOT_DC", dc="n1", report=NodeReport(release=release, **report))
    return MemberReport(node, state, release=release)


def status(text=None, *members, dc=None, **observed):
    """Return the status on n1. Unless the arguments differ, the DC is idle and every member reports health."""
    text = text or cluster()
    idle = State(request_id="", node="n1", fsm="S_IDLE", dc="n1", idle=True, version=version_of(etree.fromstring(text)))
    reports = {each.node: each for each in (*map(member, NODES), *members)}
    given = {"node": "n1", "dc": replace(idle, **(dc or {})), "fencing": NO_FINDINGS, "reports": reports} | observed
    return judge(view_of(text, NOW), Observations(**given))


def texts(found):
    return [each.text for each in found.problems]


def worker(name, state, **more):
    return WorkerLine(worker=name, pid=0, state=state, restarts=0, ready_ms=0, **more)


def order(first, then):
    return f'<rsc_order id="{first}-{then}" first="{first}" then="{then}"/>'


def test_a_healthy_cluster_is_well():
    found = status()
    assert (found.verdict, found.problems, found.unchecked, found.planned) == ("well", (), (), 0)
    assert [node.release for node in found.nodes] == ["0.5.0"] * 3


# The scheduler


def test_an_order_cycle_is_an_error_before_any_action_is_wanted():
    both = member("n2", recurring=(MONITOR, replace(MONITOR, resource_id="b")))
    text = cluster(resources=A + B, history=[on("n2"), on("n2", "b")], constraints=order("a", "b") + order("b", "a"))
    found = status(text, both)
    assert found.verdict == "error"
    assert any(each.check == "scheduler" and "cycle" in each.text for each in found.problems)


def test_a_stop_that_cannot_run_is_an_error():
    history = [on("n2"), absent("b", ["n1", "n3"]), {"n2": {"b": operation("b", "stop", "n2", rc=1)}}]
    parts = {"resources": STOPPED_A + B, "constraints": order("a", "b"), "options": {"stonith-enabled": "false"}}
    errors = [each.text for each in status(cluster(history=history, **parts)).problems if each.severity == "error"]
    assert any(text.startswith("stop of a on n2 is wanted but cannot be done") for text in errors), errors


def test_due_actions_are_busy_while_the_dc_works_and_a_warning_if_it_is_idle():
    text = cluster(resources=STOPPED_A)
    working = status(text, dc={"idle": False})
    assert (working.verdict, working.planned, working.passes_check) == ("busy", 1, True)
    assert texts(status(text)) == ["the DC is idle, although stop of a on n2 is due"]


def test_a_resource_frozen_by_a_lost_ticket_is_named_with_its_ticket():
    text = cluster(constraints='<rsc_ticket id="t" rsc="a" ticket="site" loss-policy="freeze"/>')
    lost = b'<tickets><ticket_state id="site" granted="false" last-granted="1"/></tickets></status>'
    (problem,) = status(text.replace(b"</status>", lost)).problems
    assert problem.text.startswith("a is frozen, because the ticket site is not granted")


# Fencing


@pytest.mark.parametrize(
    ("parts", "verdict", "start"),
    [
        ({}, "error", "n3 cannot be fenced: no fence device covers it"),
        ({"transient": {"n3": {"standby": "on"}}}, "warning", "n3 cannot be fenced"),
        ({"down": ["n3"]}, "error", None),
        ({"options": {"stonith-enabled": "false"}}, "warning", None),
    ],
)
def test_a_node_must_be_fenceable_if_it_may_run_resources(parts, verdict, start):
    found = status(cluster(fenced="n1 n2", **parts))
    own = [each.text for each in found.problems if each.check == "fencing"]
    assert found.verdict == verdict
    assert [text[: len(start)] for text in own] == [start] if start else not own


def test_nodes_that_only_an_offline_node_could_fence_are_one_warning_with_the_reason():
    bans = "".join(f'<rsc_location id="no-{n}" rsc="switch" node="{n}" score="-INFINITY"/>' for n in ("n1", "n2"))
    (problem,) = (each for each in status(cluster(down=["n3"], constraints=bans)).problems if each.check == "fencing")
    assert (problem.id, problem.subjects) == ("fencer-offline", ("n1", "n2"))
    assert problem.text == "n1, n2 cannot be fenced without n3: no remaining node can use switch"


# Monitors


@pytest.mark.parametrize(
    ("recurring", "words"),
    [((), "does not run, although the CIB has it"), ((replace(MONITOR, late_ms=600_000),), "is overdue")],
)
def test_a_monitor_that_lrmd_does_not_run_is_an_error(recurring, words):
    found = status(None, member("n2", recurring=recurring))
    assert found.verdict == "error"
    assert texts(found) == [f"the monitor of a on n2 (every 10 s) {words}: a failure would go unnoticed"]


def test_a_missing_monitor_is_in_doubt_if_the_cib_has_changed_meanwhile():
    found = status(None, member("n2", recurring=()), dc={"version": None})
    assert (found.verdict, found.passes_check) == ("unchecked", True)


@pytest.mark.parametrize("where", ["clone", "primitive"])
def test_the_monitor_of_a_unique_instance_is_found_by_its_name_in_the_history(where):
    unique = '<meta_attributes id="u"><nvpair id="u-1" name="globally-unique" value="true"/></meta_attributes>'
    inner = unique + A if where == "clone" else primitive("a", meta={"globally-unique": "true"})
    names = {"n1": "a:1", "n2": "a:2", "n3": "a:0"}
    text = cluster(resources=f'<clone id="as">{inner}</clone>', history=[running(names[n], n) for n in NODES])
    members = [member(node, recurring=(replace(MONITOR, resource_id=names[node]),)) for node in NODES]
    assert not [each for each in status(text, *members).problems if each.check == "monitors"]


def test_no_monitor_is_expected_in_maintenance():
    found = status(cluster(transient={"n2": {"maintenance": "true"}}), member("n2", recurring=()))
    assert found.passes_check and not any(each.check == "monitors" for each in found.problems)


def test_a_resource_without_a_monitor_is_not_checked():
    history = {"n2": {"a": operation("a", "start", "n2")}} | absent("a", ["n1", "n3"])
    found = status(cluster(resources=primitive("a", monitor_s=0), history=[history]), member("n2", recurring=()))
    assert found.verdict == "unchecked" and found.unchecked[0].startswith("no monitor is configured for a")
    assert [(each.code, each.subjects) for each in found.unchecked_items] == [("monitors-not-configured", ("a",))]


# Workers


@pytest.mark.parametrize(
    ("answer", "verdict", "said"),
    [
        (member("n3", workers=(worker("attrd", "FATAL"),)), "error", "the worker attrd on n3 is down"),
        (member("n3", silent=("lrmd",)), "error", "the worker lrmd on n3 is not answering"),
        (MemberReport("n3", gap="crmd down"), "error", "the worker crmd on n3 is down"),
        (MemberReport("n3", gap="crmd silent"), "warning", "there is no answer from n3"),
        (member("n3", workers=(worker("attrd", "STOPPED", on_demand=True),)), "well", ""),
        (member("n3", workers=(worker("pengine", "STOPPED"),)), "well", ""),
    ],
)
def test_the_workers_of_every_member_count(answer, verdict, said):
    found = status(None, answer)
    assert found.verdict == verdict
    assert "".join((*texts(found), *found.unchecked)).startswith(said)


def test_a_partial_cib_is_not_checked_and_passes():
    found = status(cluster(fenced="n1"), is_cib_partial=True)
    assert (found.verdict, found.problems) == ("unchecked", ())


# Actions and restarts


def stopping(age_ms, *, is_running=True):
    stop = {"resource_id": "a", "operation": "stop", "timeout_ms": 60_000, "age_ms": age_ms}
    dc = {"idle": False, "running": (RunningAction(node="n2", interval_ms=0, **stop),)}
    own = member("n2", recurring=(), operations=(OperationLine(is_running=is_running, **stop),))
    return status(cluster(resources=STOPPED_A), own, dc=dc)


def test_a_hanging_stop_is_busy_and_then_warns_of_the_fencing():
    assert (stopping(500).verdict, stopping(500).actions) == ("busy", ())
    assert [(each.operation, each.node, each.age_ms) for each in stopping(5_000).actions] == [("stop", "n2", 5_000)]
    late = stopping(31_000)
    assert (late.verdict, late.passes_check) == ("warning", True)
    assert texts(late)[0].endswith("if it times out, n2 is fenced")


def test_a_stop_that_waits_for_its_turn_has_not_used_its_timeout():
    found = stopping(90_000, is_running=False)
    assert (found.verdict, found.problems) == ("busy", ())
    assert "  - stop of a on n2 has waited for its turn for 90 s" in status_lines(found, Screen())


def test_a_resource_runs_until_its_stop_has_ended():
    pending = operation("a", "stop", "n2", rc=193, call=-1, name="a_stop_0").replace('op-status="0"', 'op-status="-1"')
    away = '<rsc_location id="away" rsc="a" node="n3" score="INFINITY"/>'
    history = [on("n2"), {"n2": {"a": pending.replace("0:193", "-1:193")}}]
    found = status(cluster(history=history, constraints=away), dc={"idle": False})
    assert (found.resources[1].state, found.verdict) == ("stopping", "busy")


@pytest.mark.parametrize(("name", "verdict"), [("a", "warning"), ("switch", "warning"), ("deleted", "well")])
def test_only_a_configured_resource_keeps_restarting(name, verdict):
    loop = RestartLoop(resource_id=name, node="n2", restarts=9, within_ms=5_000, failed_operation="")
    found = status(dc={"restart_loops": (loop,)})
    assert (found.verdict, len(found.restarting)) == (verdict, verdict == "warning")


# The text


def shown(found):
    return " ".join(" ".join(status_lines(found, Screen())).split())


def test_the_text_has_one_release_in_its_first_line_and_different_ones_in_a_column():
    assert "DC n1, release 0.5.0 NODE STATE RESOURCES n1" in shown(status())
    assert shown(status()).endswith("All is well.")
    mixed = shown(status(None, member("n2", release="0.6.0")))
    assert "DC n1 NODE STATE RESOURCES RELEASE n1 online 1 0.5.0 n2 online 1 0.6.0" in mixed


def test_the_text_has_the_age_and_the_timeout_of_a_slow_action():
    text = shown(stopping(5_000))
    assert "All is well" not in text and "stop of a on n2 has run for 5 s (timeout 60 s)" in text
