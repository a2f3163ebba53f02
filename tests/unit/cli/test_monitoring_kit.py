# SPDX-License-Identifier: GPL-2.0-or-later
"""The metrics against earlier releases, promtool, the alert rules and the dashboard."""

import re
import subprocess

import pytest

from ha.apphbd.msg import Clients
from ha.ccm.msg import Member, MembershipEvent, View, ViewId
from ha.cib.msg import Storage
from ha.client.metrics import cluster_families, failover_families, node_families, status_families
from ha.client.metrics.exposition import FORMATS, accepted_format, render
from ha.client.metrics.family import Family
from ha.client.metrics.reading import read_metrics
from ha.client.problems import not_checked
from ha.client.status.from_cib import status_of
from ha.crm.msg import State
from ha.heartbeat.msg import Nodes
from ha.pe.view import view_of
from ha.rmd.msg import WorkerLine, Workers
from ha.root import Root
from ha.stonith.msg import FenceEvent, FenceHistory
from tests.architecture.messages import Message
from tests.architecture.named_commands import commands_in
from tests.monitoring_kit import KIT, dashboard, needs, panel_queries, read_yaml, rules
from tests.unit.cli.openmetrics_checker import check, value_of
from tests.unit.cli.test_groups import holding, started
from tests.unit.cli.test_metrics import CLUSTER, LOGS, client, of_node
from tests.unit.cli.test_readiness import THREAT, accepting
from tests.unit.cli.test_verdict import status as judged
from tests.unit.pe.small_cib import NOW, cib, primitive, running

RELEASE_0_1_0 = {
    "ha_build": "version",
    "ha_cib_disk_failing": "node",
    "ha_cib_disks_failing": "",
    "ha_cluster_corosync_quorate": "",
    "ha_cluster_pacemaker_config_last_change": "",
    "ha_cluster_pacemaker_fail_count": "node resource",
    "ha_cluster_pacemaker_location_constraints": "constraint node resource role",
    "ha_cluster_pacemaker_maintenance_mode_enabled": "",
    "ha_cluster_pacemaker_migration_threshold": "node resource",
    "ha_cluster_pacemaker_node_attributes": "name node value",
    "ha_cluster_pacemaker_nodes": "node status type",
    "ha_cluster_pacemaker_resources": "agent clone group managed node resource role status",
    "ha_cluster_pacemaker_stonith_enabled": "",
    "ha_crmd_has_dc": "",
    "ha_crmd_idle": "",
    "ha_crmd_is_dc": "",
    "ha_failover_loss_seen_timestamp_seconds": "",
    "ha_failover_phase_milliseconds": "phase",
    "ha_group_runs": "group home node",
    "ha_group_state": "group home state",
    "ha_membership_in_doubt": "",
    "ha_membership_member": "node",
    "ha_membership_members": "",
    "ha_membership_quorate": "",
    "ha_membership_view": "",
    "ha_metrics_left_out": "",
    "ha_peer_is_there": "node",
    "ha_up": "module",
    "ha_worker_restarts_total": "module",
    "ha_worker_silent_milliseconds": "kind module",
    "ha_worker_state": "kind module state",
}
"""The name and the labels of each metric."""
RELEASE_0_3_0 = RELEASE_0_1_0 | {
    "ha_cluster_corosync_quorum_votes": "type",
    "ha_cluster_corosync_ring_errors": "",
    "ha_cluster_problems": "severity",
    "ha_cluster_state_current": "",
    "ha_cluster_unchecked": "",
    "ha_cluster_verdict": "verdict",
    "ha_failover_phase_seconds": "phase",
    "ha_failover_recovered": "",
    "ha_fencing_last_timestamp_seconds": "node result",
    "ha_node_lost": "node",
    "ha_resource_instances_running": "resource",
    "ha_resource_instances_wanted": "resource",
    "ha_worker_silent_seconds": "kind module",
}
RELEASE_0_5_0 = RELEASE_0_3_0 | {
    "ha_cluster_ready": "",
    "ha_cluster_warnings": "accepted check code subject",
    "ha_peer_unfenced": "node",
}
DC = State(request_id="r", node="n1", fsm="S_IDLE", dc="n1", idle=True)


def fence_history(*events):
    found = [FenceEvent(target, action, "crmd", "n1", "pdu", "n1", state, at) for target, action, state, at in events]
    return FenceHistory(request_id="r", events=found)


@pytest.fixture
def families(short_path):
    """Every family that a node can have, with samples."""
    view = View(id=ViewId(7, "x"), members=(Member("n1", 1),), quorate=True, votes={"n1": 1})
    answers = {
        "ccm": MembershipEvent(event="NEW_MEMBERSHIP", view=view),
        "heartbeat": Nodes(nodes=[]),
        "crmd": DC,
        "haresources": holding(started()),
        "stonithd": fence_history(("n2", "off", "success", 5)),
        "cib": Storage(request_id="r", failing={"n2": "No space left on device"}),
        "apphbd": Clients(clients=[client("crmd", "well")]),
        "rmd": Workers(workers=[WorkerLine(worker="crmd", pid=1, state="RUNNING", restarts=4, ready_ms=5)]),
    }
    cluster = view_of(CLUSTER, NOW)
    found = (
        *read_metrics(Root.choose(short_path)).families,
        *node_families.families_of(answers, {}),
        *cluster_families.families_of(cluster),
        *status_families.families_of(status_of(cluster)),
        *status_families.verdict_families(judged(readiness=(THREAT,))),
        *failover_families.families_of(failover_families.last_recovery([LOGS / "n2.log"])),
    )
    assert all(family.samples for family in found)
    return list({family.name: family for family in found}.values())


def labels_by_name(text):
    found = {}
    for name, labels in re.findall(r"(?m)^(ha_\w+)(.*)", text):
        found.setdefault(name, set()).update(re.findall(r'[{,](\w+)="', labels))
    return found


@pytest.mark.parametrize("text_format", FORMATS)
def test_names_labels_and_types_of_earlier_releases_stay(families, text_format):
    text = render(families, text_format)
    found = labels_by_name(text)
    assert {name: " ".join(sorted(found[name])) for name in RELEASE_0_5_0} == RELEASE_0_5_0
    types = dict(re.findall(r"(?m)^# TYPE (\w+?)(?:_total)? (\w+)$", text))
    for name in RELEASE_0_5_0:
        assert types[name.removesuffix("_total")] == ("counter" if name.endswith("_total") else "gauge")


@pytest.mark.parametrize("text_format", FORMATS)
@pytest.mark.parametrize(
    ("value", "text"),
    [(True, "1"), (0.0, "0"), (-50, "-50"), (10**6, "1000000"), (1795809997.828, "1795809997.828"), (0.009, "0.009"),
     (float("inf"), "+Inf"), (float("-inf"), "-Inf"), (float("nan"), "NaN")],
)  # fmt: skip
def test_numbers_are_written_as_in_release_0_1_0(value, text, text_format):
    family = Family("ha_any", "Ends in 1.0")
    family.add(value, label="x 2.0\r\u2028 3.0")
    lines = render([family], text_format).split("\n")
    assert {"# HELP ha_any Ends in 1.0", f'ha_any{{label="x 2.0\r\u2028 3.0"}} {text}'} <= set(lines)
    assert lines[-2:] == ["# EOF", ""]


@pytest.mark.parametrize(
    ("accept", "text_format"),
    [("", "prometheus"), ("*/*", "prometheus"), ("text/html, ;=,", "prometheus"),
     ("text/plain;version=0.0.4", "prometheus"), ("application/openmetrics-text", "openmetrics"),
     ("application/openmetrics-text;version=1.0.0,text/plain;version=0.0.4;q=0.5,*/*;q=0.1", "openmetrics")],
)  # fmt: skip
def test_the_accept_header_chooses_the_format(accept, text_format):
    assert accepted_format(accept) == text_format


def test_a_stopped_resource_is_wanted_unless_the_operator_stopped_it():
    resources = primitive("runs") + primitive("missing") + primitive("off", meta={"target-role": "Stopped"})
    status = status_of(view_of(cib(resources=resources, history=[running("runs", "n1")]), NOW))
    found = check(render(status_families.families_of(status)))
    assert {
        name: [value_of(found, f"ha_resource_instances_{kind}", resource=name) for kind in ("running", "wanted")]
        for name in ("runs", "missing", "off")
    } == {"runs": [1, 1], "missing": [0, 1], "off": [0, 0]}


def test_readiness_is_1_or_0_or_absent_and_an_accepted_warning_is_counted_apart():
    def samples(*arguments, **observed):
        found = status_families.verdict_families(judged(*arguments, **observed))
        return [
            line for line in render(found).splitlines() if re.match("ha_cluster_(ready|warnings|.*warning.. 1)", line)
        ]

    warned = 'ha_cluster_warnings{{accepted="{}",check="readiness",code="link-down",subject="n2"}} 1'.format
    assert samples() == ["ha_cluster_ready 1"]
    assert samples(readiness=(not_checked("drill-overdue", (), "the drill has not run"),)) == []
    assert samples(readiness=(THREAT,))[-2:] == ["ha_cluster_ready 0", warned("false")]
    assert samples(accepting(THREAT.id, "n2"), readiness=(THREAT,)) == ["ha_cluster_ready 1", warned("true")]


def test_the_last_fencing_of_each_result_counts():
    history = fence_history(("n2", "off", "failed", 9), ("n2", "reboot", "failed", 3), ("n2", "off", "success", 5),
                            ("n2", "on", "success", 20), ("n3", "off", "pending", 30))  # fmt: skip
    assert of_node({"stonithd": history})["ha_fencing_last_timestamp_seconds"].samples == {
        (("node", "n2"), ("result", "failed")): 9,
        (("node", "n2"), ("result", "success")): 5,
    }


def test_the_cib_is_stale_without_a_dc_or_a_worker_that_updates_it():
    answers = {"heartbeat": None, "ccm": None, "cib": None, "crmd": DC}
    assert node_families.is_cib_current(answers)
    assert not node_families.is_cib_current(answers | {"crmd": State(request_id="r", node="n1", fsm="S_PENDING")})
    for dead in answers:
        assert not node_families.is_cib_current({name: answers[name] for name in answers if name != dead})


@needs("promtool")
def test_promtool_has_no_remark_on_a_metric_newer_than_release_0_1_0(families):
    text = render(families, "prometheus")
    done = subprocess.run(["promtool", "check", "metrics"], input=text, text=True, capture_output=True, check=False)
    remarked = {line.split()[0] for line in (done.stdout + done.stderr).splitlines()}
    assert "ha_cluster_pacemaker_fail_count" in remarked, "promtool has read the text"
    assert remarked <= set(RELEASE_0_1_0), done.stderr


@pytest.mark.heavy_repeats("check rules rules.yml", "check config --syntax-only prometheus.yml")
@needs("promtool")
@pytest.mark.parametrize(
    "command", ["check rules rules.yml", "test rules rules-test.yml", "check config --syntax-only prometheus.yml"]
)
def test_promtool_accepts(command):
    done = subprocess.run(["promtool", *command.split()], cwd=KIT, text=True, capture_output=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr


def test_every_metric_and_label_in_the_rules_and_the_dashboard_exists(families):
    known = labels_by_name(render(families))
    for query in (*(rule["expr"] for rule in rules()), *(query for _, query in panel_queries())):
        selectors = re.findall(r"\b(ha_\w+)(\{.*?\})?", query)
        assert selectors or "up{" in query
        for name, matchers in selectors:
            assert name in known, query
            assert set(re.findall(r'(\w+)[=!~]+"', matchers)) <= known[name] | {"job", "cluster"}, query


def test_every_rule_has_a_test_a_summary_and_a_remedy_with_a_command():
    tested = {case["alertname"] for test in read_yaml("rules-test.yml")["tests"] for case in test["alert_rule_test"]}
    assert tested == {rule["alert"] for rule in rules()}
    for rule in rules():
        assert rule["annotations"]["summary"]
        named = commands_in(Message("rules.yml", 0, rule["annotations"]["remedy"]))
        assert any(each.kind == "instruction" for each in named), rule["alert"]


def test_every_panel_uses_the_data_source_variable():
    variables = {each["name"]: each["type"] for each in dashboard()["templating"]["list"]}
    assert variables["datasource"] == "datasource"
    assert {panel["datasource"]["uid"] for panel in dashboard()["panels"]} == {"${datasource}"}
