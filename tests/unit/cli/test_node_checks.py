# SPDX-License-Identifier: GPL-2.0-or-later
"""Each node's configuration check as a part of readiness: what is shared, when, and what the status makes of it."""

import os
import time

import pytest
from msgspec.structs import replace

from ha.attrd.model import VALUE_LIMIT
from ha.attrd.msg import NODE_CHECK, Attribute, Attributes, UpdateAttribute, Updated
from ha.client.check import background, last_result, node_files, shared_result
from ha.client.check.boot import Boot
from ha.client.check.examination import examine
from ha.client.check.shared_result import LIFETIME_S, MAX_FINDINGS, NodeCheck, takeover_threats
from ha.client.check.watched_files import WatchedFiles
from ha.client.problems import error, warning
from ha.client.source.member_reports import MemberReport
from ha.client.status.node_checks import FIRST_CHECK_MS, node_check_findings
from ha.client.status.reading import read_status
from ha.crm.msg import NodeReport, State
from ha.ipc.restricted_requests import has_details, without_details
from ha.pe.view import view_of
from tests.unit.cli.test_for_people import HA_CF, KEYS
from tests.unit.fake_node import named_root, running_node
from tests.unit.pe.small_cib import DUMMY, NOW, cib, primitive, running

NODES = ("n1", "n2", "n3")
NO_AGENT = warning("agent", ["a", "type"], "resource a: agent x is not installed on this node", "install it")
ENABLED = warning("enabled-at-boot", ["a", "type"], "resource a: x is enabled at boot on this node", "disable it")
NO_METADATA = warning("metadata", ["a", "type"], "resource a: its parameters were not checked")
BAD_FILE = error("file-invalid", ["n2", "authkeys"], "authkeys: no key")


def view(resources=None, **parts):
    return view_of(cib(**{"nodes": NODES, "resources": resources or primitive("a"), **parts}), NOW)


def bans(*nodes):
    return "".join(f'<rsc_location id="not-{each}" rsc="a" node="{each}" score="-INFINITY"/>' for each in nodes)


# What is shared ----------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("finding", "is_shared"),
    [
        (NO_AGENT, True), (ENABLED, True), (BAD_FILE, True),
        (error("check", ["a", "n2"], ""), True), (error("check", ["a", "invalid"], ""), False),
        (warning("check", ["a", "remote"], ""), False),
        (error("sbd", ["n2", "settings"], ""), True), (error("sbd", ["disk", "n2"], ""), False),
        (warning("fence-device-setting", ["scsi", "sg_persist_path"], ""), True),
        (warning("fence-device-setting", ["scsi", "provides"], ""), False),
        (warning("alert", ["mail", "n2"], ""), True), (warning("alert", ["mail", "recipient"], ""), False),
        (error("worker", ["n2"], ""), True), (error("value", ["a", "priority"], ""), False),
        (warning("single-network", ["n2"], ""), False), (warning("no-fencing", [], ""), False),
    ],
    ids=lambda value: getattr(value, "id", None),
)  # fmt: skip
def test_only_threats_to_a_takeover_are_shared(finding, is_shared):
    assert list(takeover_threats("n2", view(), [finding])) == [finding] * is_shared


@pytest.mark.parametrize(
    ("parts", "expected"),
    [
        ({"constraints": bans("n2")}, [ENABLED]),
        ({"constraints": bans("n1", "n3")}, []),
        ({"resources": primitive("a", meta={"is-managed": "false"})}, [NO_AGENT]),
        ({"options": {"maintenance-mode": "true"}}, [NO_AGENT, ENABLED]),
    ],
    ids=["banned here", "only here", "unmanaged", "maintenance"],
)
def test_a_resource_s_findings_depend_on_where_it_may_run(parts, expected):
    assert list(takeover_threats("n2", view(**parts), [NO_AGENT, ENABLED])) == expected


def test_attrd_withholds_the_record_from_a_user_from_whom_acls_hide_something():
    ordinary = Attribute("n1", "pingd", "1")
    answer = Attributes(request_id="", attributes=[Attribute("n1", NODE_CHECK, "record"), ordinary])
    assert has_details(answer) and without_details(answer).attributes == [ordinary]


# The status --------------------------------------------------------------------------------------------------------


def record(*findings, **more):
    return NodeCheck(**{"expires_at_s": NOW + 1, "findings": findings, **more})


def member(node, release="0.4.0", view_age_ms=FIRST_CHECK_MS):
    report = NodeReport(release=release, view_age_ms=view_age_ms)
    return MemberReport(node, State(request_id="", node=node, fsm="S_NOT_DC", report=report), release=release)


def found(*members, cluster=None, own=(), **records):
    """Return the findings on n1. A node has a clean record unless its argument is another one or None."""
    records = {name: each for name, each in (dict.fromkeys(NODES, record()) | records).items() if each}
    reports = {each.node: each for each in (*map(member, NODES), *members)}
    return list(node_check_findings(cluster or view(), "n1", records, reports, {each.id for each in own}))


def ids(findings):
    return [each.id for each in findings]


def test_another_node_s_findings_are_warnings_that_name_it_and_a_remedy():
    assert found() == []
    agent, file = found(n2=record(NO_AGENT, BAD_FILE))
    assert (agent.id, agent.text) == ("agent:a,type,n2", "resource a: agent x is not installed on n2")
    assert (file.id, file.severity, file.text) == (BAD_FILE.id, "warning", "on n2: authkeys: no key")
    assert file.remedy == "correct it on n2, then run there: ha config check"


def test_an_error_appears_once():
    failure = replace(NO_AGENT, severity="error")
    has = record(failure)
    assert found(own=[failure], n1=has) == []
    assert found(own=[failure], n1=has, n2=has, n3=has) == []
    assert ids(found(own=[failure], n1=has, n2=has)) == ["agent:a,type,n2"]
    assert set(found(n1=has, n2=has, n3=has)) == {NO_AGENT}


def test_a_warning_ends_with_its_resource():
    assert found(cluster=view(primitive("b")), n2=record(NO_AGENT)) == []


def test_missing_metadata_counts_only_if_the_active_node_has_it():
    cluster, lacks = view(history=[running("a", "n1")]), record(NO_METADATA)
    assert ids(found(cluster=cluster, n2=lacks)) == ["metadata:a,type,n2"]
    assert found(cluster=cluster, n1=lacks, n2=lacks) == []


def test_only_a_node_that_has_just_joined_may_lack_a_record():
    new = member("n2", view_age_ms=FIRST_CHECK_MS - 1)
    assert found(new, n2=None) == []
    for findings in (found(n2=None), found(new, n2=record(NO_AGENT, expires_at_s=NOW))):
        assert ids(findings) == ["node-check-missing"]
        assert findings[0].text.startswith("there is no recent configuration check of n2;")


def test_an_offline_node_and_a_cluster_of_one_are_exempt():
    assert found(cluster=view(down=["n2"]), n2=record(NO_AGENT)) == []
    assert found(cluster=view(nodes=["n1"]), n1=record(ENABLED)) == []


def test_a_node_that_would_not_boot_is_named_only_if_another_would():
    off = record(boot=Boot("heartbeat.service is disabled", "systemctl enable heartbeat"))
    assert found(n1=off, n2=off) == []
    (problem,) = found(n1=record(boot=Boot()), n2=off)
    assert (problem.id, problem.remedy) == ("not-started-at-boot:n2", "run on n2: systemctl enable heartbeat")


# Keeping the record current ----------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("changes", "expected_s"),
    [
        ({}, background.INTERVAL_S - 5),
        ({"files": "other"}, 0),
        ({"configuration": (0, 1)}, background.EDIT_INTERVAL_S - 5),
        ({"configuration": (0, 1), "findings": (NO_AGENT,)}, 0),
        ({"findings": (NO_AGENT,), "unchanged_since_s": NOW - 100}, background.REPAIR_INTERVAL_S - 5),
        ({"findings": (NO_AGENT,), "unchanged_since_s": NOW - 4_000}, background.INTERVAL_S - 5),
        ({"expires_at_s": NOW + 100}, 0),
        ({"checked_at_s": NOW + 60, "expires_at_s": NOW + 60 + LIFETIME_S}, 0),
    ],
)
def test_when_the_check_is_due(changes, expected_s):
    last = replace(NodeCheck(checked_at_s=NOW, expires_at_s=NOW + LIFETIME_S), **changes)
    assert background.seconds_until_due(last, "", (0, 0), NOW + 5) == expected_s


@pytest.mark.parametrize(
    "path", ["/etc/ha.d/ha.cf", "/etc/ha.d/check.d/ping", "/etc/default/heartbeat", "/usr/lib/ocf/resource.d/x/agent",
             "/etc/systemd/system/multi-user.target.wants/a.service", "/usr/lib/systemd/system/a.service"],
)  # fmt: skip
def test_the_stamp_follows_the_watched_files(short_path, path):
    root = named_root(short_path)
    files, file = WatchedFiles(root), root.path(path)
    before = files.stamp()
    assert files.stamp() == before
    file.parent.mkdir(parents=True, exist_ok=True)
    file.touch()
    assert files.stamp() != before


@pytest.fixture
def node(short_path):
    """Provide n1 of three, on which the agent of `a` is missing."""
    resource = primitive("a", meta={"target-role": "Stopped"}).replace(DUMMY, 'class="ocf" provider="x" type="y"')
    with running_node(short_path, cib(nodes=NODES, resources=resource)) as fake:
        fake.root.ha_cf.write_text(HA_CF)
        fake.root.authkeys.write_text(KEYS)
        fake.root.authkeys.chmod(0o600)
        yield fake


def install_agent(root):
    agent = root.path("/usr/lib/ocf/resource.d/x/y")
    agent.parent.mkdir(parents=True)
    agent.write_text("#!/bin/sh\necho '<resource-agent name=\"y\"/>'\n")
    agent.chmod(0o755)


def test_the_command_and_the_background_store_the_same_findings(node):
    node.attributes["n1", NODE_CHECK] = "damaged"
    assert background.refresh(node.root) == background.REPAIR_INTERVAL_S
    first = shared_result.load(node.root)["n1"]
    assert ids(first.findings) == ["agent:a,type"]
    node.attributes.clear()
    list(examine(node.root))
    assert shared_result.load(node.root)["n1"].findings == first.findings
    assert [each.id for each in read_status(node.root).problems if each.code == "agent"] == ["agent:a,type"]
    install_agent(node.root)
    assert background.refresh(node.root) == background.INTERVAL_S


def test_a_check_that_crashes_lets_the_previous_record_expire_soon(node, monkeypatch):
    background.refresh(node.root)
    monkeypatch.setattr(node_files, "other_managers", lambda root: 1 // 0)
    assert background.refresh(node.root) > 0
    install_agent(node.root)
    with pytest.raises(ZeroDivisionError):
        background.refresh(node.root)
    assert shared_result.load(node.root)["n1"].expires_at_s <= time.time() + background.MAX_DURATION_S


@pytest.mark.parametrize(("code", "left"), [("worker", 0), ("tie-breaker", 1)])
def test_a_repair_ends_the_stored_errors_of_the_slow_checks(node, code, left):
    last_result.store(node.root, "earlier files", [error(code, ["n1"], "broken")])
    background.refresh(node.root)
    assert len(last_result.load(node.root)) == left


def test_the_command_reports_a_result_that_it_cannot_share(node):
    def refuse(request):
        return (
            Updated(request_id=request.request_id, rc=1, reason="full")
            if isinstance(request, UpdateAttribute)
            else None
        )

    node.on_request = refuse
    assert "check-not-shared:n1" in ids(examine(node.root))


def test_a_record_fits_into_an_attribute_and_has_no_password(node):
    def text():
        return f"https://me:s3cret@host/ {os.urandom(2_000).hex()}"

    stored = shared_result.share(node.root, "", view(), [error("worker", [str(n)], text(), text()) for n in range(300)])
    assert len(node.attributes["n1", NODE_CHECK]) < VALUE_LIMIT and "s3cret" not in repr(stored)
    assert f"{300 - MAX_FINDINGS} more findings on n2" in found(n2=replace(stored, expires_at_s=NOW + 1))[-1].text
