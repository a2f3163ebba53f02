# SPDX-License-Identifier: GPL-2.0-or-later
"""Which events cause alerts, and which agents are called with which variables."""

from __future__ import annotations

import pytest
from lxml import etree

from ha.ccm.msg import ViewId
from ha.cib.msg import Changed, Version
from ha.crm import msg
from ha.crm.core.controller import Controller
from ha.crm.core.dc.alert_distribution import MAX_ATTEMPTS
from ha.crm.core.member.alerts import MAX_SECTION_LENGTH, MAX_WAITING
from ha.crm.model import PROTOCOL_VERSION
from ha.crm.model.alerts import (
    MAX_AGENTS,
    AlertAgent,
    AlertEvent,
    attribute_event,
    fencing_event,
    node_event,
    read_alerts,
    resource_event,
)
from ha.crm.model.change import AttributeChange, impact_of
from ha.crm.model.configuration import Configuration, read_configuration
from ha.lib.machine import Arm, Connected, Effect, Fired, Local, Lost, Note, Received, Remote, Send
from ha.lrm.model.alerts import SHIPPED_PATHS
from ha.lrm.msg import ExecutionStatus, OperationResult, Resource, RunAlert
from ha.stonith.msg import Fenced
from tests.unit.crm.test_controller import VIEW, crmd, sent, view

WEB = Resource(id="web", agent_class="ocf", agent_type="Dummy", provider="heartbeat")
NIGHT_S, DAY_S = 1_700_000_000, 1_800_000_000
AT_MS = 1_700_000_000_123
PAGER = '<alerts><alert id="pager" path="/bin/page"/></alerts>'


def agents(inner: str, attributes: str = "", now_s: int = NIGHT_S) -> tuple[AlertAgent, ...]:
    section = f'<alerts><alert id="a" path="/bin/a"{attributes}>{inner}</alert></alerts>'
    return read_alerts(etree.fromstring(section), now_s)


def pair(name: str, value: str, kind: str = "meta_attributes", more: str = "", number: int = 1) -> str:
    return f'<{kind} id="s{number}">{more}<nvpair id="p{number}" name="{name}" value="{value}"/></{kind}>'


def result(
    operation: str = "monitor", rc: int = 0, status: ExecutionStatus = "done", *, target: int = 0,
    interval_ms: int = 0, call_id: int = 5, change_s: int = 9,
) -> OperationResult:  # fmt: skip
    return OperationResult(
        resource=WEB,
        operation=operation,
        interval_ms=interval_ms,
        call_id=call_id,
        rc=rc,
        status=status,
        exec_ms=12,
        user_data=f"3:7:{target}:uuid",
        last_rc_change_s=change_s,
    )


# Configuration --------------------------------------------------------------------------------------------------------


def test_an_agent_is_called_once_per_recipient_or_once_without_any() -> None:
    (only,) = agents("")
    assert (only.recipient, only.timeout_ms, only.timestamp_format) == (None, 30_000, "%H:%M:%S.%06N")
    two = agents('<recipient id="r1" value="x"/><recipient id="r2" value="y"/>')
    assert [agent.recipient for agent in two] == ["x", "y"]


def test_recipient_settings_override_alert_settings() -> None:
    inner = pair("timeout", "5s") + pair("colour", "red", "instance_attributes", number=2)
    own = pair("timeout", "2min", number=3) + pair("colour", "blue", "instance_attributes", number=4)
    one, two = agents(inner + f'<recipient id="r1" value="x">{own}</recipient><recipient id="r2" value="y"/>')
    assert (one.timeout_ms, one.parameters) == (120_000, {"colour": "blue"})
    assert (two.timeout_ms, two.parameters) == (5_000, {"colour": "red"})


@pytest.mark.parametrize(
    ("inner", "count"),
    [
        (pair("enabled", "false"), 0),
        (pair("enabled", "false") + '<recipient id="r" value="x"/>', 0),
        ('<recipient id="r" value="x">' + pair("enabled", "no") + '</recipient><recipient id="q" value="y"/>', 1),
        (pair("enabled", "perhaps"), 1),
        (pair("timeout", "soon"), 1),
    ],
)
def test_the_enabled_attribute_switches_alerts_and_recipients_off(inner: str, count: int) -> None:
    assert len(agents(inner)) == count


def test_a_rule_may_switch_an_alert_off_for_a_time() -> None:
    rule = '<rule id="x"><date_expression id="d" operation="lt" end="2024-01-01"/></rule>'
    inner = pair("enabled", "false", more=rule)
    assert (len(agents(inner, now_s=NIGHT_S)), len(agents(inner, now_s=DAY_S))) == (0, 1)


EVENTS = {
    "node": node_event("n2", "2", "lost", AT_MS),
    "fencing": fencing_event(Fenced(request_id="r", target="n2", action="off", ok=True), AT_MS),
    "attribute": attribute_event("n2", "pingd", "100", AT_MS),
}


@pytest.mark.parametrize(
    ("inner", "wanted"),
    [
        ("", ["node", "fencing"]),
        ("<select/>", ["node", "fencing"]),
        ("<select><select_nodes/></select>", ["node"]),
        ("<select><select_fencing/><select_attributes/></select>", ["fencing", "attribute"]),
        ('<select><select_attributes><attribute id="x" name="pingd"/></select_attributes></select>', ["attribute"]),
        ('<select><select_attributes><attribute id="x" name="other"/></select_attributes></select>', []),
        ("<select><select_resources/></select>", []),
    ],
)
def test_select_chooses_the_event_kinds(inner: str, wanted: list[str]) -> None:
    (agent,) = agents(inner)
    assert [name for name, event in EVENTS.items() if agent.wants(event)] == wanted


@pytest.mark.parametrize(
    "section",
    [
        "<x/>", "<alerts><x/></alerts>", "<alerts><alert/></alerts>", "<alerts><alert><recipient/></alert></alerts>",
        '<alerts><alert path=""><select><x/><select_attributes><attribute/></select_attributes></select></alert>'
        "</alerts>",
        "<alerts><alert><meta_attributes/><instance_attributes><nvpair/></instance_attributes></alert></alerts>",
        '<alerts><alert><meta_attributes id-ref="gone"/><meta_attributes score="x"><rule><x/></rule></meta_attributes>'
        "</alert></alerts>",
        '<alerts><alert><meta_attributes><rule><date_expression operation="?" start="x"/></rule>'
        '<nvpair name="timeout" value="999999999999999999999"/></meta_attributes></alert></alerts>',
    ],
)  # fmt: skip
def test_a_malformed_alerts_section_can_be_read(section: str) -> None:
    for agent in read_alerts(etree.fromstring(section), NIGHT_S):
        for event in EVENTS.values():
            agent.wants(event)
        assert agent.timeout_ms > 0


# Event variables ------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    "quiet",
    [
        result("monitor", 7, target=7),
        result("monitor", 0, target=0),
        result("start", 1, "cancelled"),
        result("start", 0, "pending"),
        result("start", 1, "invalid", call_id=0),
    ],
)
def test_expected_probes_and_unexecuted_operations_cause_no_alert(quiet: OperationResult) -> None:
    assert resource_event("n1", quiet, AT_MS) is None


@pytest.mark.parametrize(
    ("told", "says"),
    [
        (result("start"), {"task": "start", "rc": "0", "target_rc": "0", "status": "0", "desc": "ok", "interval": "0"}),
        (result("monitor", 0, target=7), {"task": "monitor", "rc": "0", "target_rc": "7", "desc": "ok"}),
        (result("monitor", 7, interval_ms=10_000), {"interval": "10000", "rc": "7", "desc": "not running"}),
        (result("stop", 1, "timeout"), {"rc": "1", "status": "2", "desc": "Timed Out", "exec_time": "12"}),
        (result("start", 77), {"rc": "77", "desc": "code 77"}),
    ],
)
def test_the_variables_of_a_resource_event(told: OperationResult, says: dict[str, str]) -> None:
    event = resource_event("n1", told, AT_MS)
    assert event is not None and event.kind == "resource"
    assert {"node": "n1", "rsc": "web", **says}.items() <= event.variables.items()


def test_the_variables_of_node_fencing_and_attribute_events() -> None:
    assert EVENTS["node"].variables == {"node": "n2", "nodeid": "2", "desc": "lost"}
    assert EVENTS["attribute"].variables == {"node": "n2", "attribute_name": "pingd", "attribute_value": "100"}
    failed = Fenced(request_id="r", target="n2", action="reboot", ok=False, executor="n3", reason="no device")
    says = fencing_event(failed, AT_MS).variables
    assert (says["node"], says["task"], says["rc"]) == ("n2", "reboot", "1")
    assert says["desc"] == "Operation reboot of n2 by n3: failed: no device (ref=r)"


STATE = "/cib/status/node_state[@id='2']"
PLACE = f"{STATE}/transient_attributes[@id='2']/instance_attributes[@id='s']"
NVPAIR = '<nvpair id="status-2-a.b" name="a#b" value="1"/>'


@pytest.mark.parametrize(
    ("change", "written"),
    [
        (f'<change operation="create" path="{PLACE}">'
         f"{NVPAIR}</change>", ("a#b", "1")),
        (f'<change operation="create" path="{STATE}"><transient_attributes id="2"><instance_attributes id="s">{NVPAIR}'
         "</instance_attributes></transient_attributes></change>", ("a#b", "1")),
        (f'<change operation="modify" path="{PLACE}/nvpair'
         f'[@id=\'status-2-a.b\']"><change-result>{NVPAIR}</change-result></change>', ("a#b", "1")),
        (f'<change operation="delete" path="{PLACE}/nvpair'
         '[@id=\'status-2-a.b\']"/>', ("", "")),
        (f'<change operation="delete" path="{STATE}/transient_attributes[@id=\'2\']"/>', None),
        (f'<change operation="create" path="{STATE}/lrm"/>', None),
    ],
)  # fmt: skip
def test_attribute_changes_are_extracted_from_a_cib_diff(change: str, written: tuple[str, str] | None) -> None:
    diff = f'<diff format="2">{change}</diff>'
    changed = Changed(generation=1, version=Version(0, 1, 1), digest="", diff=diff)
    expected = () if written is None else (AttributeChange("2", "status-2-a.b", *written),)
    assert impact_of(changed, own=False).written == expected
    assert impact_of(changed, own=True).written == () == impact_of(changed, own=False, gone=("2",)).written


# The crmd -------------------------------------------------------------------------------------------------------------


def member(xml: str = PAGER) -> Controller:
    """Return n1 as a member that has received the alerts section from the DC n2."""
    machine = crmd()
    view(machine, "n2", "n1")
    machine.step(Received(Remote("n2", "crmd"), msg.LeaderIs(view=VIEW, term=1, dc="n2", established=True)), 3)
    offer = msg.JoinOffer(view=VIEW, term=1, incarnation="n2-1", established=True)
    machine.step(Received(Remote("n2", "crmd"), offer), 4)
    told = machine.step(Received(Remote("n2", "crmd"), msg.SetAlerts(view=VIEW, term=1, xml=xml)), 5)
    assert len(sent(told, msg.AlertsHeld)) == 1
    return machine


def called(effects: list[Effect]) -> list[RunAlert]:
    return [e.message for e in effects if isinstance(e, Send) and isinstance(e.message, RunAlert)]


def ended(machine: Controller, told: OperationResult) -> list[Effect]:
    return machine.step(Received(Local("lrmd"), told), machine.member.context.now)


def test_a_member_alerts_of_its_own_operations_once() -> None:
    machine = member()
    (call,) = called(ended(machine, result("start")))
    assert (call.alert, call.path, call.timeout_ms, call.at_ms) == ("pager", "/bin/page", 30_000, 1_000_005)
    assert {
        "CRM_alert_kind": "resource",
        "CRM_alert_node": "n1",
        "CRM_alert_rsc": "web",
        "CRM_alert_version": "2.1.5",
        "CRM_alert_node_sequence": "1",
    }.items() <= call.environment.items()
    assert "CRM_alert_recipient" not in call.environment
    assert called(ended(machine, result("start"))) == [], "the LRM may report a result twice"
    (call,) = called(ended(machine, result("start", call_id=6)))
    assert call.environment["CRM_alert_node_sequence"] == "2"


def test_a_member_leaves_node_and_fencing_alerts_to_the_dc() -> None:
    machine = member()
    fenced = Fenced(request_id="r", target="n3", action="reboot", ok=True)
    assert called(machine.step(Received(Local("stonithd"), fenced), 6)) == []


def test_parameters_cannot_override_crm_alert_variables() -> None:
    machine = member(
        '<alerts><alert id="p" path="/p"><instance_attributes id="i">'
        '<nvpair id="x" name="CRM_alert_kind" value="lie"/><nvpair id="y" name="debug" value="1"/>'
        "</instance_attributes></alert></alerts>"
    )
    (call,) = called(ended(machine, result("start")))
    assert (call.environment["CRM_alert_kind"], call.environment["debug"]) == ("resource", "1")


def test_events_queue_while_the_lrm_is_down_and_the_overflow_is_counted() -> None:
    machine = member()
    machine.step(Lost(Local("lrmd")), 6)
    for number in range(MAX_WAITING + 3):
        machine.member.alerts.on_operation_result(result("start", call_id=number + 1))
    effects = machine.step(Connected(Local("lrmd")), 7)
    assert len(called(effects)) == MAX_WAITING
    notes = [effect.text for effect in effects if isinstance(effect, Note)]
    assert f"dropped the alerts of 3 events: {MAX_WAITING} were queued" in notes
    assert not machine.step(Connected(Local("ccm")), 8), "the queue is empty"


def test_the_number_of_agents_per_event_is_limited() -> None:
    recipients = "".join(f'<recipient id="r{n}" value="{n}"/>' for n in range(MAX_AGENTS + 2))
    machine = member(f'<alerts><alert id="p" path="/p">{recipients}</alert></alerts>')
    effects = ended(machine, result("start"))
    assert len(called(effects)) == MAX_AGENTS
    notes = [effect.text for effect in effects if isinstance(effect, Note)]
    assert any("skipping the last 2 of" in text for text in notes)
    assert not any("left out" in e.text for e in ended(machine, result("stop")) if isinstance(e, Note)), "logged once"


def test_without_configured_alerts_no_agent_is_called() -> None:
    machine = crmd()
    view(machine, "n1")
    assert called(ended(machine, result("start"))) == []


@pytest.mark.parametrize(
    "garbage",
    ["<alerts", "\x00", "no xml", '<!DOCTYPE a [<!ENTITY b "c">]><alerts>&b;', "x" * (MAX_SECTION_LENGTH + 1)],
)
def test_an_invalid_section_from_the_dc_is_dropped_and_the_old_one_kept(garbage: str) -> None:
    machine = member()
    effects = machine.step(Received(Remote("n2", "crmd"), msg.SetAlerts(view=VIEW, term=1, xml=garbage)), 6)
    assert sent(effects, msg.AlertsHeld) == [] and any(isinstance(effect, Note) for effect in effects)
    assert len(called(ended(machine, result("start")))) == 1


@pytest.mark.parametrize(
    ("sender", "instance", "term"), [("n3", 1, 1), ("n2", 2, 1), ("n2", 1, 2)], ids=["sender", "view", "term"]
)
def test_only_the_current_dc_can_set_the_alerts(sender: str, instance: int, term: int) -> None:
    machine = member()
    told = msg.SetAlerts(view=ViewId(instance=instance, coordinator="c"), term=term, xml="")
    machine.step(Received(Remote(sender, "crmd"), told), 6)
    assert len(called(ended(machine, result("start")))) == 1


def elected() -> Controller:
    """Return n1 as the DC that has loaded the CIB, with n2 as a member that has joined."""
    machine, n2 = crmd(), Remote("n2", "crmd")
    view(machine, "n1", "n2")
    machine.step(Received(n2, msg.LeaderIs(view=VIEW, term=0, dc="", established=False)), 3)
    machine.step(Received(n2, msg.JoinRequest(view=VIEW, term=1, incarnation="i", feature_set=PROTOCOL_VERSION)), 3)
    machine.dc.cib.mark_loaded(Version(0, 1, 0))
    machine.step(Received(n2, msg.JoinConfirm(view=VIEW, term=1, incarnation="i", results=[], running=[])), 3)
    return machine


def configure(machine: Controller, alerts: str) -> list[Effect]:
    machine.dc.alerts.load(etree.fromstring(f"<configuration>{alerts}</configuration>"))
    return machine.member.context.take()


def test_the_dc_resends_the_section_until_a_member_has_it() -> None:
    machine = elected()
    assert configure(machine, "") == [] == configure(machine, "<alerts/>"), "nothing is configured"
    (told,) = sent(configure(machine, PAGER), msg.SetAlerts)
    assert told.to == Remote("n2", "crmd")
    assert len(sent(machine.step(Fired("alerts/retry"), 4), msg.SetAlerts)) == 1
    machine.step(Received(Remote("n2", "crmd"), msg.AlertsHeld(digest=machine.member.alerts.digest)), 4)
    assert machine.step(Fired("alerts/retry"), 4) == []
    (told,) = sent(configure(machine, ""), msg.SetAlerts)
    assert isinstance(told.message, msg.SetAlerts) and told.message.xml == ""


def test_the_dc_stops_retrying_for_a_member_that_never_answers() -> None:
    machine = elected()
    effects = configure(machine, PAGER)
    for _ in range(MAX_ATTEMPTS * 2):
        effects += machine.step(Fired("alerts/retry"), 4)
    assert len(sent(effects, msg.SetAlerts)) == MAX_ATTEMPTS


def test_the_dc_alerts_about_nodes_fencing_and_attributes() -> None:
    machine = elected()
    configure(
        machine,
        '<alerts><alert id="p" path="/p"><select><select_nodes/><select_fencing/><select_attributes/>'
        "</select></alert></alerts>",
    )
    machine.dc.nodes.set_member("n3")
    machine.dc.nodes.set_member("n3")
    machine.dc.nodes.set_lost("n3")
    fenced = Received(Local("stonithd"), Fenced(request_id="r", target="n3", action="reboot", ok=True))
    effects = machine.step(fenced, 4) + machine.step(fenced, 4)
    machine.dc.nodes.set_member("n1")
    machine.member.context.take()
    path = "/cib/status/node_state[@id='1']/transient_attributes/instance_attributes"
    diff = (
        f'<diff format="2"><change operation="create" path="{path}"><nvpair id="a.b" name="a#b" value="5"/></change>'
        f"""<change operation="delete" path="{path}/nvpair[@id='a.b']"/>"""
        f"""<change operation="delete" path="{path}/nvpair[@id='unknown']"/></diff>"""
    )
    change = Changed(generation=2, version=Version(0, 1, 1), digest="", diff=diff, origin="attrd")
    effects += machine.step(Received(Local("cib"), change), 5)
    told = [
        tuple(call.environment.get(f"CRM_alert_{name}", "-") for name in ("kind", "node", "desc", "attribute_value"))
        for call in called(effects)
    ]
    assert told == [
        ("node", "n3", "member", "-"), ("node", "n3", "lost", "-"),
        ("fencing", "n3", "Operation reboot of n3: OK (ref=r)", "-"),
        ("attribute", "1", "-", "5"), ("attribute", "1", "-", ""),
    ]  # fmt: skip


def test_an_alerts_section_beyond_the_limit_disables_alerts_with_an_error() -> None:
    machine = elected()
    effects = configure(machine, PAGER.replace("/bin/page", "/" + "x" * MAX_SECTION_LENGTH))
    assert any(isinstance(effect, Note) and "no alerts are sent" in effect.text for effect in effects)
    assert machine.member.alerts.digest == ""


def test_an_agent_without_attribute_names_gets_every_attribute_event() -> None:
    agent = AlertAgent("a", "/a", frozenset(("attribute",)))
    assert agent.wants(AlertEvent("attribute", 0, {"attribute_name": "any"}))


def test_many_failures_cause_one_review_by_a_shipped_agent() -> None:
    machine = elected()
    configure(machine, PAGER.replace("/bin/page", SHIPPED_PATHS["mail"]))
    machine.dc.alert_reviews.finish_step()
    (review,) = called(machine.step(Fired("reviews"), 9))
    assert review.environment["CRM_alert_kind"] == "review"
    for _ in range(300):
        machine.member.alerts.on_operation_result(result("start", 1))
        machine.member.timeline.on_failure("n1", result("start", 1), Configuration())
        machine.dc.alert_reviews.finish_step()
    effects = machine.member.context.take()
    assert (called(effects), [each.timer for each in effects if isinstance(each, Arm)]) == ([], ["reviews"])


@pytest.mark.parametrize(("until_s", "on_trial"), [(1_030, True), (999, False), (0, False)])
def test_a_resource_is_on_trial_until_its_lock_is_abandoned(until_s: int, on_trial: bool) -> None:
    lock = f'<nvpair id="p" name="trial" value="trial-1f node=n1 pid=7 until={until_s}"/>'
    web = f'<primitive id="web" class="lsb" type="web"><meta_attributes id="m">{lock}</meta_attributes></primitive>'
    configuration = read_configuration(etree.fromstring(f"<configuration><resources>{web}</resources></configuration>"))
    assert (configuration.is_on_trial("web:0", 1_000), configuration.is_on_trial("db", 1_000)) == (on_trial, False)
