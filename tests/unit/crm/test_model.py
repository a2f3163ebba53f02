# SPDX-License-Identifier: GPL-2.0-or-later
"""The crmd's values: operation history, the status section, changes and agent metadata."""

from __future__ import annotations

import pytest
from lxml import etree
from msgspec.structs import replace

from ha.cib.language.digests import digested_parameters, operation_digest
from ha.cib.language.history import parse_transition_key
from ha.cib.model.query import select
from ha.cib.msg import Changed, Version
from ha.crm.core.dc.cib_session import MAX_WRITES
from ha.crm.core.member.agent_metadata import read_metadata
from ha.crm.model.change import AttributeChange, impact_of
from ha.crm.model.history import (
    counts_as_failure,
    entries,
    has_ended,
    is_failure,
    pending_entry,
)
from ha.crm.model.priorities import priorities, weight_of
from ha.crm.model.status import ResourceRecord, Status, xpath_literal
from ha.crm.msg import AgentTraits
from ha.lrm.msg import ExecutionStatus, OperationResult, Resource, RunOperation
from ha.pe.model.relevant_attributes import affects_scheduling

A = Resource(id="A", agent_class="ocf", agent_type="Dummy", provider="heartbeat")


def result(
    operation: str = "start",
    rc: int = 0,
    *,
    target: int = 0,
    interval_ms: int = 0,
    call_id: int = 5,
    status: ExecutionStatus = "done",
    **more: str,
) -> OperationResult:
    return OperationResult(
        resource=A,
        operation=operation,
        interval_ms=interval_ms,
        call_id=call_id,
        rc=rc,
        status=status,
        parameters={"state": "/a", "fake": "x"},
        meta={"timeout": "20000", **more},
        user_data=f"3:7:{target}:uuid",
        last_rc_change_s=1_700_000_000,
        exec_ms=12,
        queue_ms=1,
        exit_reason=more.get("reason", ""),
    )


# History --------------------------------------------------------------------------------------------------------------


def test_digests_match_the_agent_contract() -> None:
    assert operation_digest({"state": "/a", "fake": "x"}) == "0bc7c848f856e0cbe0dd2feeb0631c4c"
    assert operation_digest({}) == "f2317cad3d54cec5d7d7aa7d0bf35cf8"


def test_a_recurring_operation_has_its_timeout_in_the_digest() -> None:
    parameters = {"state": "/a", "CRM_meta_name": "x", "id": "1", "on_node": "n1"}
    assert digested_parameters(parameters, 0, {"timeout": "5000"}) == {"state": "/a"}
    assert digested_parameters(parameters, 10_000, {"timeout": "5000"}) == {"state": "/a", "CRM_meta_timeout": "5000"}


@pytest.mark.parametrize(
    ("given", "ids"),
    [
        (result("start"), ["A_last_0"]),
        (result("monitor", 7, target=7), ["A_last_0"]),
        (result("monitor", 0, target=7), ["A_last_failure_0", "A_last_0"]),
        (result("monitor", 0, interval_ms=10_000), ["A_monitor_10000"]),
        (result("monitor", 7, interval_ms=10_000), ["A_last_failure_0"]),
        (result("stop", 1), ["A_last_failure_0", "A_last_0"]),
        (result("start", 1, status="timeout"), ["A_last_failure_0", "A_last_0"]),
        (result("notify"), []),
        (result("monitor", interval_ms=10_000, status="cancelled"), []),
        (result("monitor", 190, interval_ms=10_000), ["A_last_failure_0", "A_monitor_10000"]),
        (result("monitor", 8, target=8, interval_ms=10_000), ["A_monitor_10000"]),
    ],
)
def test_each_result_is_stored_under_the_right_entry_ids(given: OperationResult, ids: list[str]) -> None:
    assert [entry["id"] for entry in entries(given, "n1")] == ids


def test_the_attributes_of_a_history_entry() -> None:
    entry = entries(result("start"), "n1")[0]
    assert entry["transition-key"] == "3:7:0:uuid" and entry["transition-magic"] == "0:0;3:7:0:uuid"
    assert entry["op-digest"] == "0bc7c848f856e0cbe0dd2feeb0631c4c"
    assert (entry["rc-code"], entry["op-status"], entry["call-id"], entry["interval"]) == ("0", "0", "5", "0")
    assert (entry["on_node"], entry["operation_key"], entry["exec-time"]) == ("n1", "A_start_0", "12")


def test_an_exit_reason_invalid_in_xml_is_sanitized() -> None:
    entry = entries(result("start", 1, reason="bad \x00\x07 \ud800 text" + "y" * 5000), "n1")[0]
    assert entry["exit-reason"].startswith("bad ?? ? text") and len(entry["exit-reason"]) == 1_000
    assert etree.tostring(etree.Element("x", {"r": entry["exit-reason"]}))


def test_migrations_record_source_and_target() -> None:
    entry = entries(result("migrate_to", migrate_source="n1", migrate_target="n2"), "n1")[0]
    assert (entry["migrate_source"], entry["migrate_target"]) == ("n1", "n2")


@pytest.mark.parametrize(
    ("given", "failure", "counted"),
    [
        (result("start"), False, False),
        (result("start", 1), True, True),
        (result("monitor", 0, target=7), True, False),
        (result("monitor", 5, target=7), True, False),
        (result("monitor", 7, interval_ms=1), True, True),
        (result("monitor", 0, interval_ms=1, status="timeout"), True, True),
        (result("start", 0, status="cancelled"), False, False),
        (result("start", 193, status="pending"), False, False),
        (result("notify", 1), False, False),
        (result("notify", 1, status="timeout"), False, False),
    ],
)
def test_which_results_count_as_failures(given: OperationResult, failure: bool, counted: bool) -> None:
    assert (is_failure(given), counts_as_failure(given)) == (failure, counted)


def test_a_pending_operation_is_shown_as_pending() -> None:
    order = RunOperation(resource=A, operation="start", timeout_ms=1, user_data="3:7:0:uuid")
    entry = pending_entry(order, "n1", 9, 5)
    assert (entry["id"], entry["op-status"], entry["rc-code"]) == ("A_last_0", "-1", "193")
    assert entry["transition-magic"] == "-1:193;3:7:0:uuid"


@pytest.mark.parametrize("text", ["", "1:2:3", "a:2:3:u", "1:2:x:u"])
def test_an_invalid_transition_key_gives_none(text: str) -> None:
    assert parse_transition_key(text) is None


def test_a_transition_key_round_trips() -> None:
    key = parse_transition_key("3:7:8:a-b:c")
    assert key is not None and (key.action_id, key.transition_id, key.target_rc, key.te_uuid) == (3, 7, 8, "a-b:c")
    assert str(key) == "3:7:8:a-b:c"


def test_metadata_determines_the_restart_and_secure_digests() -> None:
    names = ("fake", "passwd", "state")
    traits = AgentTraits(parameters=names, reloadable=("fake",), private=("passwd",), reloads=True)
    entry = entries(result("start"), "n1", traits)[0]
    assert entry["op-force-restart"] == " passwd  state "
    assert entry["op-restart-digest"] == operation_digest({"state": "/a"})
    assert entry["op-secure-params"] == " passwd "


@pytest.mark.parametrize(
    ("xml", "expected"),
    [
        ("not xml", None),
        ("<resource-agent/>", AgentTraits()),
        (
            '<r><parameters><parameter name="b" unique="0"/><parameter name="a" unique="1"/><parameter name="c"/>'
            '</parameters><actions><action name="reload"/></actions></r>',
            AgentTraits(parameters=("a", "b", "c"), reloadable=("b",), reloads=True, old_reload=True),
        ),
        (
            '<r><parameters><parameter name="b" unique="0"/><parameter name="a" reloadable="1" private="1"/>'
            '</parameters><actions><action name="reload-agent"/></actions></r>',
            AgentTraits(parameters=("a", "b"), reloadable=("a",), private=("a",), reloads=True),
        ),
    ],
)
def test_agent_metadata_is_parsed(xml: str, expected: AgentTraits | None) -> None:
    assert read_metadata(xml) == expected


# Status ---------------------------------------------------------------------------------------------------------------


def test_only_what_changed_is_written_in_one_merge() -> None:
    status = Status()
    status.node("n1", "1")
    status.set_state("n1", {"in_ccm": "true"})
    status.put("n1", A, entries(result("start"), "n1"))
    (write,) = status.take_writes()
    assert write.operation == "modify"
    element = etree.fromstring(write.xml)
    assert [op.get("id") for op in element.iter("lrm_rsc_op")] == ["A_last_0"]
    assert status.take_writes() == []
    assert not status.put("n1", A, entries(result("start"), "n1"))
    assert not status.set_state("n1", {"in_ccm": "true"})
    assert status.take_writes() == []
    status.put("n1", A, entries(result("monitor", interval_ms=5), "n1"))
    element = etree.fromstring(status.take_writes()[0].xml)
    assert [op.get("id") for op in element.iter("lrm_rsc_op")] == ["A_monitor_5"]


def test_the_history_of_a_large_cluster_is_deleted_in_few_writes() -> None:
    """The crmd exits when too many writes are unanswered."""
    status = Status()
    names = [f"r{number}" for number in range(1_000)]
    for node in (f"n{number}" for number in range(32)):
        status.node(node, node)
        for name in names:
            status.put(node, Resource(id=name, agent_class="ocf", agent_type="Dummy"), [])
            status.drop_resource(node, name)
    writes = status.take_writes()
    assert len(writes) < MAX_WRITES / 4
    assert all(select(etree.Element("cib"), write.xpath) == [] for write in writes)


def test_deletions_are_written_before_the_merge() -> None:
    status = Status()
    status.node("n1", "1")
    status.put("n1", A, entries(result("start"), "n1"))
    status.take_writes()
    status.drop_resource("n1", "A")
    status.put("n1", A, entries(result("stop"), "n1"))
    assert [write.operation for write in status.take_writes()] == ["delete-all", "modify"]


@pytest.mark.parametrize(
    ("operation", "key", "over"),
    [
        ("start", "4:7:0:dc", True),
        ("start", "9:5:0:dc", False),  # an earlier start, which this one has replaced
        ("stop", "2:6:0:dc", False),
        ("stop", "2:8:0:dc", True),  # requested later, so the node is past the start
        ("monitor", "2:8:0:another", False),
        ("start", "", True),
        ("stop", "", False),
    ],
)
def test_a_later_result_implies_that_an_earlier_operation_has_ended(operation: str, key: str, over: bool) -> None:
    """This inference is used only for operations that no transition waits for."""
    order = RunOperation(resource=A, operation="start", timeout_ms=20_000, user_data="4:7:0:dc")
    assert has_ended(order, replace(result(operation), user_data=key)) is over


def test_the_status_round_trips() -> None:
    status = Status()
    status.node("n1", "1")
    status.set_state("n1", {"in_ccm": "true", "join": "member"})
    status.put("n1", A, entries(result("start"), "n1"))
    again = Status.read(etree.fromstring(status.take_writes()[0].xml))
    assert again.nodes["n1"].resources == status.nodes["n1"].resources  # read now
    assert again.nodes == status.nodes
    assert again.nodes["n1"].joined and again.nodes["n1"].in_cluster


def test_remote_nodes_are_not_read_as_members() -> None:
    section = etree.fromstring('<status><node_state id="r" uname="r" remote_node="true"/></status>')
    assert (Status.read(section).cluster_nodes, list(Status.read(section).remote_nodes)) == ({}, ["r"])


def test_dropping_a_missing_entry_writes_nothing() -> None:
    status = Status()
    assert not status.drop_resource("n1", "A") and not status.drop_node("n1") and not status.drop_history("n1")
    assert not status.drop_operation("n1", "A", "x")
    assert status.take_writes() == []


# Changes --------------------------------------------------------------------------------------------------------------


def changed(*changes: str, whole: str = "") -> Changed:
    diff = f'<diff format="2">{"".join(changes)}</diff>' if changes else ""
    return Changed(generation=1, version=Version(0, 1, 1), digest="", diff=diff, whole=whole)


@pytest.mark.parametrize(
    ("change", "own", "expected"),
    [
        ('<change operation="modify" path="/cib/configuration/crm_config"/>', False, (True, False, False)),
        ('<change operation="modify" path="/cib/configuration/nodes"/>', True, (True, False, False)),
        ('<change operation="create" path="/cib/status/node_state[@id=\'1\']/lrm"/>', True, (False, False, False)),
        ('<change operation="create" path="/cib/status/node_state[@id=\'1\']/lrm"/>', False, (False, True, False)),
        (
            "<change operation=\"modify\" path=\"/cib/status/node_state[@id='1']/transient_attributes[@id='1']\"/>",
            False,
            (False, False, True),
        ),
        (
            "<change operation=\"delete\" path=\"/cib/status/node_state[@id='1']/transient_attributes[@id='1']\"/>",
            True,
            (False, False, False),
        ),
        (
            "<change operation=\"delete\" path=\"/cib/status/node_state[@id='9']/transient_attributes[@id='9']\"/>",
            False,
            (False, False, False),
        ),
        (
            '<change operation="create" path="/cib/status"><node_state id="1">'
            '<transient_attributes id="1"/></node_state></change>',
            False,
            (False, False, True),
        ),
        ('<change operation="modify" path="/cib"><change-list/></change>', False, (False, False, False)),
        ('<change operation="create" path="/cib"><configuration/></change>', False, (True, True, True)),
        ('<change operation="modify" path="/elsewhere"/>', False, (True, True, True)),
    ],
)
def test_a_change_is_classified_by_section(change: str, own: bool, expected: tuple[bool, bool, bool]) -> None:
    meaning = impact_of(changed(change), own, gone=("9",))
    assert (meaning.configuration, meaning.history, meaning.attributes) == expected
    assert meaning.needs_scheduling == any(expected)


def test_a_replication_info_change_does_not_trigger_scheduling() -> None:
    """These are the diffs that the cib publishes for the first and for later writes by crm_attribute."""

    def noted(*names: str) -> str:
        return "".join(f'<nvpair id="{name}" name="{name}" value="n1"/>' for name in names)

    def created(pairs: str) -> Changed:
        options = f'<cluster_property_set id="mysql_replication">{pairs}</cluster_property_set>'
        return changed(f'<change operation="create" path="/cib/configuration/crm_config">{options}</change>')

    path = "/cib/configuration/crm_config/cluster_property_set[@id='s']/nvpair[@id='db_REPL_INFO']"
    modified = f'<change operation="modify" path="{path}"><change-result>%s</change-result></change>'
    assert not impact_of(created(noted("db_REPL_INFO")), own=False).needs_scheduling
    assert not impact_of(changed(modified % noted("db_REPL_INFO")), own=False).needs_scheduling
    assert impact_of(created(noted("db_REPL_INFO", "maintenance-mode")), own=False).configuration
    assert impact_of(changed(f'<change operation="delete" path="{path}"/>'), own=False).configuration


def test_an_unused_attribute_does_not_trigger_scheduling() -> None:
    def written(*names: str) -> Changed:
        pairs = "".join(f'<nvpair id="{name}" name="{name}" value="1"/>' for name in names)
        return changed(f'<change operation="create" path="/cib/status/node_state[@id=\'1\']">'
                       f'<transient_attributes id="1">{pairs}</transient_attributes></change>')  # fmt: skip

    def heeded(change: AttributeChange) -> bool:
        return change.name == "pingd"

    noted = impact_of(written("db-last-commit"), own=False, affects_scheduling=heeded)
    assert not noted.needs_scheduling
    assert noted.written, "alerts still report it"
    assert impact_of(written("db-last-commit", "pingd"), own=False, affects_scheduling=heeded).attributes
    assert impact_of(written("db-last-commit"), own=False).attributes
    state = '<node_state id="1"><lrm/><transient_attributes id="1"><nvpair id="a" name="a"/></transient_attributes>'
    whole = f'<change operation="create" path="/cib/status">{state}</node_state></change>'
    assert impact_of(changed(whole), own=False, affects_scheduling=heeded).needs_scheduling, "history changed"


@pytest.mark.parametrize(
    ("path", "name", "matters"),
    [
        ("", "db-data-status", False),
        ("/instance_attributes[@id='nodes-1']/nvpair[@id='nodes-1-db-data-status']", "db-data-status", False),
        ("", "standby", True),
        ("/utilization[@id='nodes-1-utilization']/nvpair[@id='nodes-1-utilization-cpu']", "cpu", True),
    ],
)
def test_an_unused_permanent_attribute_does_not_trigger_scheduling(path: str, name: str, matters: bool) -> None:
    written = (
        f'<change operation="{"modify" if path else "create"}" path="/cib/configuration/nodes/node[@id=\'1\']{path}">'
        f'<instance_attributes id="nodes-1"><nvpair id="nodes-1-{name}" name="{name}" value="1"/></instance_attributes>'
        "</change>"
    )
    meaning = impact_of(
        changed(written), own=False, affects_scheduling=lambda change: affects_scheduling(change.name, ())
    )
    assert meaning.configuration == meaning.needs_scheduling == matters
    renamed = written.replace("<instance", '<change-list><change-attr name="name"/></change-list><instance')
    assert impact_of(
        changed(renamed), own=False, affects_scheduling=lambda change: affects_scheduling(change.name, ())
    ).needs_scheduling
    removed = written.replace("modify", "delete").replace("create", "delete")
    assert impact_of(changed(removed), own=False).configuration


def test_a_change_without_a_diff_is_assumed_to_affect_the_history() -> None:
    assert impact_of(changed(whole="<cib/>"), own=True).history


@pytest.mark.parametrize("text", ["plain", "it's", 'a "b"', "both ' and \"", "''\"\"'"])
def test_any_name_can_be_quoted_in_xpath(text: str) -> None:
    root = etree.fromstring("<r/>")
    found = etree.SubElement(root, "x", {"id": text})
    etree.SubElement(root, "x", {"id": "other"})
    assert root.xpath(f"/r/x[@id={xpath_literal(text)}]") == [found]


def test_a_shutdown_request_is_detected_in_a_newly_created_node_state() -> None:
    block = '<instance_attributes id="i"><nvpair id="s" name="shutdown" value="1"/></instance_attributes>'
    inside = f'<transient_attributes id="2">{block}</transient_attributes>'
    state = f'<node_state id="2" uname="n2">{inside}</node_state>'
    for path, element in (("/cib/status", state), ("/cib/status/node_state[@id='2']", inside)):
        change = f'<change operation="create" path="{path}" position="0">{element}</change>'
        assert impact_of(changed(change), own=False).shutdowns == ("2",)
    gone = """<change operation="delete" path="/cib/status/node_state[@id='2']/transient_attributes[@id='2']"/>"""
    assert impact_of(changed(gone), own=False).shutdowns == ()


def test_node_priority_is_the_sum_of_its_active_resources() -> None:
    configuration = etree.fromstring(
        '<configuration><rsc_defaults><meta_attributes id="d"><nvpair id="dp" name="priority" value="1"/>'
        '</meta_attributes></rsc_defaults><resources><clone id="c"><meta_attributes id="cm">'
        '<nvpair id="cp" name="priority" value="10"/></meta_attributes><primitive id="db"/></clone>'
        '<primitive id="web"/><primitive id="idle"/></resources></configuration>'
    )
    known = priorities(configuration)
    assert known == {"db": 10, "web": 1, "idle": 1}

    def last(operation: str, rc: int) -> ResourceRecord:
        resource = Resource(id="x", agent_class="ocf", agent_type="Dummy")
        return ResourceRecord(resource, {"x": {"operation": operation, "rc-code": str(rc), "call-id": "1"}})

    replica = {"db:1": last("start", 0), "web": last("start", 0), "idle": last("stop", 0)}
    assert weight_of(replica, known) == 11
    assert weight_of({"db": last("promote", 0)}, known) == weight_of({"db": last("monitor", 8)}, known) == 11
