# SPDX-License-Identifier: GPL-2.0-or-later
"""Which operations get a resource's check, and what a change of the check does to a running resource."""

import pytest
from lxml import etree

from ha.cib.language.checks import of_operation
from ha.lrm.model.records import RESOURCE_PREFIX, ResourceRecord, decode
from ha.pe.core.engine import schedule
from ha.sim.adapters.cib import segments
from ha.sim.adapters.lrm import spool
from ha.sim.agents import MISTYPED_CHECK, Misbehaviour
from ha.sim.configuration import to_xml
from ha.sim.remote.hosts import remote_hosts
from tests.sim.test_node_reports import cluster_with
from tests.unit.cli.test_report import mask_cib

HOME = "location home web 100: n2"


def web(meta="priority=1"):
    return f"primitive web ocf:heartbeat:Dummy meta {meta} op monitor interval=10s"


def record(cluster):
    return decode(spool(cluster.node("n2").host).records[f"{RESOURCE_PREFIX}web"], ResourceRecord)


def target(operation):
    check = of_operation(operation.meta)
    return check and check.target


def test_a_changed_check_replaces_the_monitor_and_restarts_nothing():
    cluster = cluster_with([web("check-command=first"), HOME])
    results = record(cluster).recent
    assert [(each.operation, target(each)) for each in results] == [("monitor", None), ("start", "first")]
    for value, expected in (("second", "second"), ("../invalid", None), ("third", "third")):
        cluster.configure("n1", to_xml([web(f"check-command={value}")]))
        cluster.run_until_idle()
        assert [target(each.order) for each in record(cluster).recurring] == [expected]
        assert record(cluster).recent == results


@pytest.mark.parametrize("corrected", ["ready", ""], ids=["changed", "removed"])
def test_a_running_start_follows_the_correction_of_its_check(corrected):
    cluster = cluster_with([web("check-command=ready"), HOME])
    cluster.configure("n1", to_xml([web(f"check-command={MISTYPED_CHECK}")]))
    assert cluster.world.run_while(lambda: record(cluster).last.operation != "stop", 60_000, 100)
    cluster.world.run_for(3_000)
    cluster.configure("n1", to_xml([web(f"check-command={corrected}")]))
    cluster.world.run_for(30_000)
    assert cluster.places() == {"web": ["n2"]}
    assert [(each.operation, each.rc) for each in record(cluster).recent[-2:]] == [("stop", 0), ("start", 0)]


@pytest.mark.parametrize("line", ["group g web meta check-command=ready", "rsc_defaults check-command=ready"])
def test_a_check_is_not_inherited(line):
    found = record(cluster_with([web(), line, HOME]))
    assert (target(found.last), target(found.recurring[0].order)) == (None, None)


def test_a_resource_with_a_check_is_monitored_on_a_remote_node():
    cluster = cluster_with(["primitive r1 ocf:pacemaker:remote", web("check-command=a"), "location far web 100: r1"])
    cluster.world.run_for(25_000)
    assert remote_hosts(cluster.world)[0].agents.monitor_calls["web", 10_000] == 3


def test_a_slow_start_after_a_failed_monitor_is_not_stopped_again_by_the_next_scheduler_run():
    cluster = cluster_with([web("check-command=ready"), HOME])
    cluster.misbehave(Misbehaviour("fails", "web", "monitor", count=1))
    cluster.misbehave(Misbehaviour("slow", "web", "start", extra_ms=15_000))
    cluster.world.run_for(12_000)
    assert record(cluster).last.operation == "stop"
    cluster.configure("n1", to_xml(["primitive other ocf:heartbeat:Dummy"]))
    cluster.world.run_for(60_000)
    assert [each.operation for each in record(cluster).recent] == ["monitor", "start", "stop", "start"]


def test_a_report_has_no_digest_of_a_password_in_a_check_and_replays_alike():
    shared = segments(cluster_with([web("check-http=http://me:hunter2@127.0.0.1/")]).node("n1").host)
    cib = shared.kept[shared.newest].xml
    (digest,) = etree.fromstring(cib).xpath("//lrm_rsc_op[@interval='10000']/@op-digest")
    shown = mask_cib(cib)
    assert b"hunter2" not in shown and digest.encode() not in shown
    assert schedule(shown, 0).synapses == []
