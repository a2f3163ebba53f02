# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha timeline` and `ha report` collect from all nodes through the cluster's messages, and leak no secrets."""

from __future__ import annotations

import json
from collections.abc import Iterator
from dataclasses import dataclass

import pytest

from ha.client.source.report_archive import read_archive
from tests.real.support import forked_ha
from tests.real.support.cluster import TestCluster
from tests.real.support.waiting import wait_for

pytestmark = pytest.mark.heavy

SECRET = "correct-horse-battery"


@dataclass(frozen=True, slots=True)
class Incident:
    """`lost` ran the service and is powered off. The service now runs on one of `rest`."""

    cluster: TestCluster
    lost: str
    rest: tuple[str, str]


def timeline(running: TestCluster, node: str, which: str = "--last") -> dict:
    return json.loads(running.run(node, "ha", "timeline", which, "--output-as", "json").stdout)


@pytest.fixture(scope="module")
def incident() -> Iterator[Incident]:
    with forked_ha.running(3) as c:
        c.load(
            '<configuration><crm_config><cluster_property_set id="cib-bootstrap-options">'
            f'<nvpair id="secret" name="password" value="{SECRET}"/></cluster_property_set></crm_config>'
            f"<resources>{c.recorder('service')}</resources></configuration>"
        )
        wait_for(lambda: c.where("service"), "the service runs", 60)
        (home,) = c.where("service")
        c.order(f"off {home}")
        first, second = (node for node in c.layout.nodes if node != home)
        wait_for(lambda: [node for node in c.where("service") if node != home], "it runs elsewhere", 60)
        c.settle(first, second)
        # logd writes in batches, so the log can be behind the cluster.
        wait_for(lambda: any("done" in each["phases"] for each in timeline(c, first)["incidents"]), "the end is logged")
        yield Incident(c, home, (first, second))


def test_every_node_reports_the_whole_incident(incident: Incident) -> None:
    running, lost, rest = incident.cluster, incident.lost, incident.rest

    def agreed_timelines() -> list[dict]:
        first, second = (timeline(running, node) for node in rest)
        return [first, second] if first["incidents"] == second["incidents"] else []

    timelines = wait_for(agreed_timelines, "the timeline is the same on every node")
    for told in timelines:
        assert {name for log in told["logs"] for name in log["nodes"]} == set(rest)
        assert told["unasked"] == [f"{lost}: not asked: it is dead"]
    (told,) = timelines[0]["incidents"]
    assert {"loss-seen", "view-agreed", "decided", "fencing", "fenced", "started", "done"} <= set(told["phases"])
    alone = timeline(running, rest[0], "--here")
    assert {name for log in alone["logs"] for name in log["nodes"]} == {rest[0]}


def test_a_report_contains_every_member_and_no_secret(incident: Incident) -> None:
    running, lost, rest = incident.cluster, incident.lost, incident.rest
    target = running.folder / "report.tar.gz"
    done = running.run(rest[0], "ha", "report", str(target))
    assert f"{lost}: not asked: it is dead" in done.stderr
    with target.open("rb") as made:
        found = {each.node: each for each in read_archive(made)}
    assert set(found) == set(running.layout.nodes) and not found[lost].files
    for node in rest:
        assert {"logs/ha-log", "cib.xml", "configuration/ha.cf", "status.txt"} <= set(found[node].files)
        assert not [name for name, data in found[node].files.items() if SECRET.encode() in data]


def test_an_unavailable_logd_does_not_block_collection(incident: Incident) -> None:
    running, (asked, other) = incident.cluster, incident.rest
    supervisor = str(running.layout.root(other).run_dir / "supervisorctl.conf")
    running.run(other, "supervisorctl", "-c", supervisor, "stop", "logd")
    try:
        wait_for(lambda: not running.pid_of(other, "logd"), "logd is stopped")
        done = running.run(asked, "ha", "timeline", "--last")
    finally:
        running.run(other, "supervisorctl", "-c", supervisor, "start", "logd")
    assert f"{other}: no answer within" in done.stdout and "recovered" in done.stdout
