# SPDX-License-Identifier: GPL-2.0-or-later
"""Which operations get a resource's check, and what a change of the check does to a running resource."""

import pytest

from ha.cib.language.checks import of_operation
from ha.lrm.model.records import RESOURCE_PREFIX, ResourceRecord, decode
from ha.sim.adapters.lrm import spool
from ha.sim.configuration import to_xml
from ha.sim.remote.hosts import remote_hosts
from tests.sim.test_node_reports import cluster_with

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


@pytest.mark.parametrize("line", ["group g web meta check-command=ready", "rsc_defaults check-command=ready"])
def test_a_check_is_not_inherited(line):
    found = record(cluster_with([web(), line, HOME]))
    assert (target(found.last), target(found.recurring[0].order)) == (None, None)


def test_a_resource_with_a_check_is_monitored_on_a_remote_node():
    cluster = cluster_with(["primitive r1 ocf:pacemaker:remote", web("check-command=a"), "location far web 100: r1"])
    cluster.world.run_for(25_000)
    assert remote_hosts(cluster.world)[0].agents.monitor_calls["web", 10_000] == 3
