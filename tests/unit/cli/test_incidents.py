# SPDX-License-Identifier: GPL-2.0-or-later
"""Causes and outcomes of incidents, on logs of real three-node clusters.

`failures.log`: web's process is killed; then attrd; then db cannot start on any node; then the DC shuts down cleanly.
`failures-0.1.0.log` is the same with release 0.1.0.
"""

from __future__ import annotations

import json
from pathlib import Path

import pytest
from click.testing import CliRunner
from msgspec.structs import replace

from ha.cli.ha.root_group import main
from ha.client.metrics.exposition import render
from ha.client.metrics.failover_families import families_of, last_recovery
from ha.client.source.log_lines import LogLine, read_log
from ha.client.timeline.incidents import incidents_in
from ha.client.timeline.release_0_1 import WorkerReplaced, with_events
from ha.lib.log_events import NodeDead, NodeFenced, ViewInDoubt, WorkerFailed, WorkerReady

LOGS = Path(__file__).parent / "incident_logs"


def lines_of(name):
    return read_log(LOGS / f"{name}.log").lines


def timeline(root, path, *words):
    return CliRunner().invoke(main, ["timeline", "--here", "--root", str(root), "--log", str(path), *words]).stdout


def account(lines):
    return [(each.lost, each.failures, each.outcome, each.phases) for each in incidents_in(lines)]


FAILURES = [
    "monitor of web failed on n2; recovered",
    "attrd failed on n2; recovered",
    "start of db failed on n3, n1, n2; NOT RECOVERED: db is down",
]


@pytest.mark.parametrize(
    ("name", "expected"),
    [
        ("dc-loss", ["n1 lost; recovered after an outage of at least 728 ms"]),
        ("partition", ["n1 lost; recovered after an outage of at least 12659 ms"]),
        ("nowhere-to-run", ["n3 lost; NOT RECOVERED: web is down"]),
        ("failures", FAILURES),
        ("failures-0.1.0", FAILURES),
    ],
)
def test_headlines(short_path, name, expected):
    shown = timeline(short_path, LOGS / f"{name}.log").splitlines()
    headlines = [line.partition("  ")[2] for line in shown if line.startswith("20")]
    assert [line[: len(start)] for line, start in zip(headlines, expected, strict=True)] == expected


def test_last_still_counts_all_incidents(short_path):
    assert timeline(short_path, LOGS / "failures.log", "--last").splitlines()[-1].startswith("3 incidents")


def test_json_has_only_nodes_as_lost_and_the_outcome(short_path):
    *_, last = json.loads(timeline(short_path, LOGS / "failures.log", "--output-as", "json"))["incidents"]
    assert last["lost"] == []
    assert [failure["node"] for failure in last["failures"]] == ["n3", "n1", "n2"]
    assert (last["outcome"]["state"], last["outcome"]["not_running"]) == ("not-recovered", ["db"])


@pytest.mark.parametrize("name", ["dc-loss", "partition", "failed-fencing", "failures"])
def test_incidents_do_not_depend_on_message_text(name):
    lines = lines_of(name)
    assert account(replace(line, text="timeline loss-seen 1: n9") for line in lines) == account(lines) != []


def test_a_failed_fencing_is_not_a_recovery():
    lines = lines_of("failed-fencing")
    confirmed_ms = min(line.at_ms for line in lines if isinstance(line.event, NodeFenced))
    (incident,) = incidents_in(line for line in lines if line.at_ms < confirmed_ms - 100)
    assert (incident.lost, incident.outcome.state, incident.outcome.not_fenced) == (["n3"], "not-recovered", ("n3",))


def test_the_sides_of_a_partition_are_distinguished():
    lines = lines_of("partition")
    (incident,) = incidents_in(lines)
    assert [entry.nodes for entry in incident.entries if entry.kind == "view-agreed"][:2] == [["n2", "n3"], ["n1"]]
    assert incident.phases.since_loss_ms()["decided"] == 12172, "the decision after takeover-grace led to the starts"
    (alone,) = incidents_in(line for line in lines if line.node == "n1")
    assert (alone.lost, alone.outcome.state) == (["n2", "n3"], "not-recovered")


def test_a_start_independent_of_the_fencing_does_not_set_the_start_phase():
    phases = incidents_in(lines_of("dc-loss"))[0].phases.since_loss_ms()
    assert list(phases.values()) == sorted(phases.values())
    assert len(phases) == 8


@pytest.mark.parametrize(
    "is_upgraded",
    [lambda line, _: line.node == "n1", lambda line, _: line.node != "n1", lambda line, ms: line.at_ms > ms + 6_000],
    ids=["DC", "others", "midway"],
)
def test_old_and_new_log_formats_can_be_mixed(is_upgraded):
    old = lines_of("failures-0.1.0")
    failed_ms = incidents_in(old)[0].begins_ms
    mixed = [
        replace(new, text="reworded", pid=line.pid + 1)
        if is_upgraded(line, failed_ms) and line.module != "rmd" and not isinstance(new.event, WorkerReplaced)
        else line
        for line, new in zip(old, with_events(old), strict=True)
    ]
    assert mixed != old
    assert account(mixed) == account(old)


def test_survivors_are_not_called_lost_in_logs_of_release_0_1_0(short_path):
    shown = timeline(short_path, LOGS.parent / "node_loss_logs" / "n2.log")
    assert "view 1 is in doubt" in shown
    assert "n3 lost" not in shown


def logged(*events):
    return [LogLine(1000 + n, "n1", "rmd", 1, "info", "", event) for n, event in enumerate(events)]


def test_routine_events_are_not_incidents():
    never_seen, left = NodeDead("n2", was_up=False, shut_down=False), NodeDead("n3", was_up=True, shut_down=True)
    assert incidents_in(logged(never_seen, left, ViewInDoubt(1), WorkerReady("cib", 1), WorkerReady("cib", 2))) == []


def test_a_hang_counts_once_and_is_recovered_only_when_the_worker_is_ready():
    hang = [WorkerFailed("cib", 5)] * 3
    assert [(len(each.entries), each.outcome.state) for each in incidents_in(logged(*hang))] == [(1, "unknown")]
    assert incidents_in(logged(*hang, WorkerReady("cib", 6)))[0].outcome.state == "recovered"


@pytest.mark.parametrize(("name", "value"), [("dc-loss", 1), ("nowhere-to-run", 0), ("failures-0.1.0", 0)])
def test_metrics_have_the_outcome(name, value):
    text = render(list(families_of(last_recovery([LOGS / f"{name}.log"]))), "prometheus")
    assert f"\nha_failover_recovered {value}\n" in text
