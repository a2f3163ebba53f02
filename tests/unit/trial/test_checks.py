# SPDX-License-Identifier: GPL-2.0-or-later
"""Which checks of a change are tried on which nodes, and how the outcomes are reported."""

from lxml import etree

from ha.cib.language.checks import Check
from ha.client.check_trial import MAX_LISTED, Tried, gap_of, report_of, try_checks
from ha.client.plan.changed_checks import changed_checks
from ha.client.plan.model import ChangedCheck, Plan, Step
from ha.client.source.member_reports import MemberReport
from ha.lrm.msg import CheckOutcome
from ha.root import Root
from tests.unit.form.samples import applied, cib_of

NODES = "<nodes>" + "".join(f'<node id="{name}" uname="{name}"/>' for name in ("n1", "n2", "n3")) + "</nodes>"
RUNNING = """<lrm id="{0}"><lrm_resources><lrm_resource id="web" class="ocf" provider="heartbeat" type="IPaddr2">
<lrm_rsc_op id="web_last_0" operation="start" call-id="1" rc-code="0" op-status="0" interval="0"
transition-key="1:1:0:x"/></lrm_resource></lrm_resources></lrm>"""
COMMAND, TCP = "check: {command: ready}", "check: {tcp: 'a:1'}"
WEB = ChangedCheck("web", Check("command", "ready"), ("n1",), ("n2",))


def web(settings=""):
    return f"resources: {{web: {{agent: IPaddr2, {settings}}}}}\n"


def places(old, new, running=("n1",), steps=()):
    before = applied(old, cib_of(NODES))
    before.set("have-quorum", "1")
    for name in ("n1", "n2", "n3"):
        state = f'<node_state id="{name}" uname="{name}" in_ccm="true" crmd="online" join="member" expected="member">'
        history = RUNNING.format(name) if name in running else ""
        before.find("status").append(etree.fromstring(f"{state}{history}</node_state>"))
    return [(each.running_on, each.possible_on) for each in changed_checks(before, applied(new, before), steps, 9)]


def test_only_a_new_or_changed_check_is_tried():
    assert places(web(), web(TCP)) == places(web(COMMAND), web(TCP)) == [(("n1",), ())]
    assert places(web(TCP), web(f"{TCP}, meta: {{priority: 1}}")) == places(web(TCP), web()) == []


def test_a_command_is_examined_on_the_other_nodes_that_may_run_the_resource():
    ban = "constraints: [location: {resource: web, node: n3, score: -INFINITY}]"
    assert places(web(), web(COMMAND) + ban) == [(("n1",), ("n2",))]
    assert places(web(), web(COMMAND), running=()) == [((), ("n1", "n2", "n3"))]


def test_a_clone_is_tried_wherever_it_runs():
    assert places(web("clone: true"), web(f"clone: true, {COMMAND}"), ("n1", "n3")) == [(("n1", "n3"), ("n2",))]


def test_the_check_of_a_template_is_tried_for_its_resources():
    text = "resources: {t: {agent: IPaddr2, is-template: true, CHECK}, web: {template: t}}"
    assert places(text.replace("CHECK", ""), text.replace("CHECK", TCP)) == [(("n1",), ())]


def test_a_service_that_the_change_restarts_is_not_asked_to_pass_already():
    stop = Step(transition=1, operation="stop", resource="web", node="n1")
    assert places(web(), web(TCP), steps=[stop]) == [((), ())]


def test_only_a_member_is_asked():
    relay = MemberReport("n1", release="0.6.0")
    assert gap_of(MemberReport("n2", release="0.5.0"), relay) == ""
    assert "offline" in gap_of(MemberReport("n2", gap="not a member"), relay)


def test_a_report_has_one_sentence_for_each_cause():
    missing = CheckOutcome("cannot run", "no file")
    tried = [Tried(WEB, "n1", CheckOutcome("passed")), Tried(WEB, "n2", missing), Tried(WEB, "n3", missing)]
    report = report_of([*tried, Tried(WEB, "n4", CheckOutcome("unknown", "the node is offline"))])
    (failure,) = report.failures
    assert failure.startswith("resource web: check ready cannot run on n2, n3: no file. With it, web could not start")
    assert report.gaps == ("could not try the check of web on n4: the node is offline",)


def test_many_failures_make_a_short_report():
    checks = (ChangedCheck(f"r{number}", WEB.check, ("n1",), ()) for number in range(300))
    report = report_of(Tried(each, "n1", CheckOutcome("failed", "exit code 1")) for each in checks)
    assert len(report.failures) == MAX_LISTED + 1 and report.failures[-1].endswith("and 282 more")


def test_without_a_crmd_the_report_says_that_nothing_was_tried(short_path):
    plan = Plan(revision="0.1.0", patch="", summary=(), steps=(), rests=True, checks=(WEB,))
    report = try_checks(Root.choose(short_path), plan)
    assert report.failures == () and "could not try the check of web on n1, n2" in report.gaps[0]
