# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha status` on clusters with problems: each is reported once, with its remedy."""

from __future__ import annotations

import pytest

from ha.cli.render.screen import Screen
from ha.cli.render.status import status_lines
from ha.client.status.from_cib import status_of
from ha.pe.model.cluster import Cluster
from ha.pe.view import view_of
from ha.stonith.msg import FenceEvent

CIB = """\
<cib crm_feature_set="3.16.1" epoch="1" validate-with="pacemaker-3.9" have-quorum="1" {dc}>
  <configuration>
    <crm_config><cluster_property_set id="o"><nvpair id="o-s" name="stonith-enabled" value="true"/>
      {option}</cluster_property_set></crm_config>
    <nodes><node id="n1" uname="n1" type="member"/><node id="n2" uname="n2" type="member"/></nodes>
    <resources>{device}
      {clone}<primitive id="web" class="ocf" provider="heartbeat" type="Dummy">{meta}</primitive>{end}
    </resources>
    <constraints>{constraint}</constraints>
  </configuration>
  <status>{n1}{n2}</status>
</cib>
"""
DEVICE = '<primitive id="fence" class="stonith" type="fence_x"/>'
NODE = (
    '<node_state id="{0}" uname="{0}" in_ccm="true" crmd="online" join="member" expected="member">'
    '<lrm id="{0}"><lrm_resources>{1}</lrm_resources></lrm></node_state>'
)
FAILED = (
    '<lrm_resource id="web" class="ocf" provider="heartbeat" type="Dummy"><lrm_rsc_op id="web_last_failure_0" '
    'operation_key="web_monitor_0" operation="monitor" call-id="3" rc-code="{rc}" op-status="{status}" interval="0" '
    'exit-reason="{reason}" transition-key="1:1:7:00000000-0000-0000-0000-000000000000" '
    'transition-magic="{status}:{rc};1:1:7:00000000-0000-0000-0000-000000000000" last-rc-change="1"/></lrm_resource>'
)


PROMOTABLE = '<meta_attributes id="p"><nvpair id="p-p" name="promotable" value="true"/></meta_attributes>'


def cluster_of(*, failure: str = "", **parts: str) -> Cluster:
    values = {"dc": 'dc-uuid="n1"', "option": "", "device": DEVICE, "meta": "", "constraint": "", "clone": "",
              "end": "", "n1": NODE.format("n1", failure), "n2": NODE.format("n2", failure)} | parts  # fmt: skip
    return view_of(CIB.format(**values).encode(), 1000)


def problems(cluster, fences=None):
    return [(problem.text, problem.remedy) for problem in status_of(cluster, fences).problems]


def rows(cluster):
    return [line.split() for line in status_lines(status_of(cluster), Screen())]


def said(**parts: str) -> list[str]:
    return [f"{what} | {remedy}" for what, remedy in problems(cluster_of(**parts))]


@pytest.mark.parametrize(
    ("parts", "words"),
    [
        ({"dc": ""}, "there is no DC"),
        ({"device": ""}, "no fence device, so no resource is started | choose an agent"),
        ({"option": '<nvpair id="m" name="maintenance-mode" value="true"/>'}, "in maintenance mode"),
        (
            {"meta": '<meta_attributes id="w"><nvpair id="w-m" name="is-managed" value="false"/></meta_attributes>'},
            "recover it | ha resource set web --meta is-managed=true",
        ),
        (
            {
                "clone": '<clone id="webs"><meta_attributes id="w"><nvpair id="w-m" name="maintenance" value="true"/>'
                "</meta_attributes>",
                "end": "</clone>",
            },
            "recover it | ha resource set webs --meta maintenance=false",
        ),
        (
            {"n2": NODE.format("n2", "").replace("<node_state", '<node_state awaited="maintenance"')},
            "n2 is unreachable and may still run its resources (maintenance)",
        ),
        (
            {"constraint": '<rsc_location id="cli-ban-web-on-n1" rsc="web" node="n1" score="-INFINITY"/>'},
            "web is banned from n1 by hand (cli-ban-web-on-n1) | when that is no longer needed: ha resource clear web",
        ),
    ],
)
def test_each_problem_is_reported_with_its_remedy(parts: dict[str, str], words: str) -> None:
    assert [line for line in said(**parts) if words in line], said(**parts)
    assert not [line for line in said() if words in line], "reported for a cluster without the problem"


@pytest.mark.parametrize(("reason", "told"), [
    ("couldn't find command: modprobe", "couldn't find command: modprobe"),
    ("", "the agent, or what it needs, is not installed there"),
])  # fmt: skip
def test_the_same_failure_on_several_nodes_is_one_line(reason: str, told: str) -> None:
    failure = FAILED.format(rc=5, status=5, reason=reason)
    lines = [line for line in said(failure=failure) if "failed" in line]
    assert lines == [f"monitor of web failed on n1, n2: {told} | fix the cause, then: ha resource cleanup web"]


@pytest.mark.parametrize(("rc", "words"), [(1, "failed on n1, n2:"), (0, "active on several nodes: n1, n2 ")])
def test_a_problem_lists_its_nodes_in_the_same_order_whichever_joined_first(rc, words):
    history = FAILED.format(rc=rc, status=0, reason="")
    lines = said(n1=NODE.format("n2", history), n2=NODE.format("n1", history))
    assert [line for line in lines if words in line], lines


GROUP, CLONE = ("<group id='webs'>", "</group>"), ("<clone id='webs'>", "</clone>")
NOWHERE = '<rsc_location id="never" rsc="webs" score="-INFINITY"><rule id="r" score="-INFINITY" boolean-op="or">' \
          '<expression id="e" attribute="#uname" operation="defined"/></rule></rsc_location>'  # fmt: skip


@pytest.mark.parametrize(("begin", "end"), [GROUP, CLONE])
def test_a_group_or_clone_that_runs_nowhere_is_a_problem(begin: str, end: str) -> None:
    stopped = '<meta_attributes id="s"><nvpair id="s-r" name="target-role" value="Stopped"/></meta_attributes>'
    line = "web is not running | to see why: ha explain web"
    assert line in said(clone=begin, end=end, constraint=NOWHERE)
    assert line not in said(clone=begin + stopped, end=end)


def test_the_first_missing_member_of_a_group_is_reported() -> None:
    first = '<primitive id="address" class="ocf" provider="heartbeat" type="Dummy"/>'
    runs = NODE.format("n1", RUNS.format(0).replace("web", "address"))
    lines = said(clone=GROUP[0] + first, end=GROUP[1], n1=runs)
    assert "web is not running | to see why: ha explain web" in lines


def test_maintenance_and_unmanaged_are_reported_where_they_are_set() -> None:
    runs = NODE.format("n1", RUNS.format(0))
    node = '<node id="n1" uname="n1" type="member"/>'
    wish = '<instance_attributes id="i"><nvpair id="i-m" name="maintenance" value="true"/></instance_attributes></node>'
    values = {"dc": 'dc-uuid="n1"', "option": "", "device": DEVICE, "meta": "", "constraint": "", "clone": "",
              "end": "", "n1": runs, "n2": NODE.format("n2", "")}  # fmt: skip
    cib = CIB.format(**values)
    found = dict(problems(view_of(cib.replace(node, node.replace("/>", ">") + wish).encode(), 1000)))
    assert found["n1 is in maintenance: the cluster does not manage the resources there"].endswith(
        "ha node maintenance n1 --off"
    )
    assert not any("not managed" in what for what in found)
    defaults = (
        '<rsc_defaults><meta_attributes id="d"><nvpair id="d-m" name="is-managed" value="false"/></meta_attributes>'
        "</rsc_defaults></configuration>"
    )
    found = dict(problems(view_of(cib.replace("</configuration>", defaults).encode(), 1000)))
    remedy = "crm_attribute --type rsc_defaults --name is-managed --delete"
    assert found["resources are not managed, because is-managed is set in the resource defaults"] == remedy


RUNS = (
    '<lrm_resource id="web" class="ocf" provider="heartbeat" type="Dummy"><lrm_rsc_op id="web_last_0" '
    'operation_key="web_monitor_0" operation="monitor" call-id="3" rc-code="{0}" op-status="0" interval="0" '
    'transition-key="1:1:7:00000000-0000-0000-0000-000000000000" '
    'transition-magic="0:{0};1:1:7:00000000-0000-0000-0000-000000000000" last-rc-change="1"/></lrm_resource>'
)


def test_a_primitive_may_run_once_and_a_clone_on_each_node() -> None:
    both = {"n1": NODE.format("n1", RUNS.format(0)), "n2": NODE.format("n2", RUNS.format(0))}
    assert "web is active on several nodes: n1, n2 | to see what the cluster does: ha explain web" in said(**both)
    assert not [line for line in said(clone="<clone id='webs'>", end="</clone>", **both) if "web" in line]


def test_promoted_instances_are_shown() -> None:
    clone = {"clone": f"<clone id='dbs'>{PROMOTABLE}", "end": "</clone>", "n2": NODE.format("n2", RUNS.format(0))}
    assert any("no instance of dbs is promoted" in line for line in said(**clone, n1=NODE.format("n1", "")))
    promoted = {**clone, "n1": NODE.format("n1", RUNS.format(8))}
    assert not [line for line in said(**promoted) if "dbs" in line]
    assert ["web", "dbs", "started", "n1", "(promoted),", "n2"] in rows(cluster_of(**promoted))


def test_a_resource_that_failed_is_named_with_the_reason() -> None:
    lines = said(failure=FAILED.format(rc=1, status=4, reason="no such disk"))
    assert [line for line in lines if "no such disk" in line]


def test_a_clone_failure_is_reported_once_under_the_name_that_commands_accept() -> None:
    count = (
        '<transient_attributes id="n1"><instance_attributes id="t"><nvpair id="t-f" name="fail-count-web#start_0" '
        'value="INFINITY"/></instance_attributes></transient_attributes></node_state>'
    )
    failed = NODE.format("n1", FAILED.format(rc=1, status=4, reason="no disk")).replace("</node_state>", count)
    lines = [line for line in said(clone="<clone id='webs'>", end="</clone>", n1=failed) if "cleanup" in line]
    assert len(lines) == 2 and not any("web:" in line for line in lines), lines


def test_an_unreachable_node_is_offline_and_keeps_the_resources_it_may_still_run() -> None:
    last = (
        FAILED.format(rc=0, status=0, reason="").replace("web_last_failure_0", "web_last_0").replace("monitor", "start")
    )
    gone = NODE.format("n2", last).replace("<node_state", '<node_state awaited="takeover-grace"')
    shown = rows(cluster_of(n2=gone))
    assert ["n2", "offline,", "pending-recovery", "1"] in shown and ["web", "unknown", "n2"] in shown
    assert not any("not managed" in line for line in said(n2=gone))


@pytest.mark.parametrize("is_fenced", [True, False])
def test_a_node_waiting_for_its_only_peer_reports_the_peer_and_the_remedy(is_fenced: bool) -> None:
    """Without fencing the takeover grace changes nothing: there is no quorum when it is over."""
    lost = "" if is_fenced else NODE.format("n2", "").replace("<node_state", '<node_state awaited="takeover-grace"')
    cib = CIB.format(dc='dc-uuid="n1"', option="", device=DEVICE, meta="", constraint="", clone="", end="",
                     n1=NODE.format("n1", ""), n2=lost).replace('have-quorum="1"', 'have-quorum="0"')  # fmt: skip
    cib = cib if is_fenced else cib.replace('"stonith-enabled" value="true"', '"stonith-enabled" value="false"')
    cluster = view_of(cib.encode(), 1000)
    assert status_of(cluster).nodes[1].lost
    found = [f"{what} | {remedy}" for what, remedy in problems(cluster)]
    assert any("the other takes nothing over" in line for line in found) is not is_fenced
    assert [line for line in found if "n2" in line] == [
        "there is no quorum: this node waits for n2, or for proof that it is powered off | start n2 or repair the "
        "network; if it is off and cannot return: ha membership go-on-without n2"
    ]


def test_losing_the_peer_in_maintenance_is_reported_with_the_remedy() -> None:
    """The lost node is not fenced, and ending maintenance needs the quorum that only fencing would give."""
    option = '<nvpair id="m" name="maintenance-mode" value="true"/>'
    cib = CIB.format(dc='dc-uuid="n1"', option=option, device=DEVICE, meta="", constraint="", clone="", end="",
                     n1=NODE.format("n1", ""), n2="").replace('have-quorum="1"', 'have-quorum="0"')  # fmt: skip
    remedies = [remedy for what, remedy in problems(view_of(cib.encode(), 1000)) if "no quorum" in what]
    assert [remedy.rpartition(": ")[2] for remedy in remedies] == ["ha fencing fence n2"]


def test_losing_the_majority_is_reported_with_the_remedy() -> None:
    n3 = '<node id="n3" uname="n3" type="member"/></nodes>'
    cib = CIB.format(dc='dc-uuid="n1"', option="", device=DEVICE, meta="", constraint="", clone="", end="",
                     n1=NODE.format("n1", ""), n2="").replace("</nodes>", n3)  # fmt: skip
    remedies = [remedy for what, remedy in problems(view_of(cib.encode(), 1000))]
    assert not any("go-on-without" in remedy for remedy in remedies)
    cib = cib.replace('have-quorum="1"', 'have-quorum="0"')
    remedies = [remedy for what, remedy in problems(view_of(cib.encode(), 1000)) if "no quorum" in what]
    assert len(remedies) == 1
    assert remedies[0].endswith("if they are permanently off: ha membership go-on-without n2 n3")


def test_an_offline_node_is_named_with_its_last_fence() -> None:
    gone = NODE.format("n2", "").replace("online", "offline").replace('"member"', '"down"').replace("true", "false")
    fence = FenceEvent(
        target="n2", action="reboot", client="crmd", origin="n1", device="fence", executor="n1", state="success",
        at_s=1000, cause="web failed there",
    )  # fmt: skip
    lines = [what for what, _ in problems(cluster_of(n2=gone), {"n2": fence}) if "n2" in what]
    assert len(lines) == 1
    assert lines[0].startswith("n2 is offline; last fenced at 1970-01-01")
    assert lines[0].endswith(", because web failed there")

    stopped = gone.replace("<node_state", '<node_state crm-debug-origin="left"')
    lines = [what for what, _ in problems(cluster_of(n2=stopped), {"n2": fence}) if "n2" in what]
    assert lines == ["n2 is offline: it was shut down cleanly"], "it was fenced long before"


@pytest.mark.parametrize("is_set", [False, True])
def test_a_node_pending_recovery_is_in_maintenance_only_if_that_is_set(is_set: bool) -> None:
    pair = '<nvpair id="t-m" name="maintenance" value="true"/>' * is_set
    transient = f'<transient_attributes id="n2"><instance_attributes id="t">{pair}</instance_attributes>'
    lost = NODE.format("n2", "").replace("<node_state", '<node_state awaited="takeover-grace"')
    cluster = cluster_of(n2=lost.replace("</lrm>", f"</lrm>{transient}</transient_attributes>"))
    assert status_of(cluster).nodes[1].flags == ("maintenance",) * is_set + ("pending-recovery",)


def test_one_of_two_nodes_that_ignores_quorum_is_not_reported_as_waiting() -> None:
    text = CIB.replace('have-quorum="1"', 'have-quorum="0"').format(
        dc='dc-uuid="n1"', option='<nvpair id="q" name="no-quorum-policy" value="ignore"/>', device=DEVICE, meta="",
        constraint="", clone="", end="", n1=NODE.format("n1", ""), n2="",
    )  # fmt: skip
    texts = [problem for problem, _ in problems(view_of(text.encode(), 1000))]
    assert texts[0].startswith("this partition has no quorum and runs resources anyway (no-quorum-policy is ignore)")
    assert not [problem for problem in texts if "waits for" in problem]
