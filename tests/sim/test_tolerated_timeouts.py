# SPDX-License-Identifier: GPL-2.0-or-later
"""`tolerate-timeouts` from the configuration to the status, on cluster nodes and on a remote node."""

import pytest

from ha.sim.agents import Misbehaviour
from ha.sim.configuration import to_xml
from tests.sim.test_checks import HOME, record
from tests.sim.test_node_reports import ask, cluster_with

pytestmark = pytest.mark.heavy_repeats

RUN_MS = 3_000
TWO = "op_defaults tolerate-timeouts=2"
WEB = "primitive web ocf:heartbeat:Dummy op monitor interval=2s timeout=1s"
PLACES = {"n2": [HOME], "r1": ["primitive r1 ocf:pacemaker:remote", "location far web 100: r1"]}


def timeouts(cluster):
    lines = (line for node in ("n1", "n2", "n3") for line in ask(cluster, node).report.recurring)
    return sum(line.timeouts for line in lines)


def has_failed(cluster):
    return b"fail-count-" in cluster.query("n1").xml.encode()


def hang(cluster, count):
    rule = Misbehaviour("hangs", "web", "monitor", count=count)
    cluster.misbehave(rule)
    cluster.world.run_while(lambda: rule.count, 60_000)
    cluster.world.run_for(1_500)


@pytest.mark.parametrize("node", PLACES)
def test_two_timeouts_are_tolerated_and_three_are_not(node):
    cluster = cluster_with([WEB, TWO, *PLACES[node]])
    assert cluster.places()["web"] == [node]
    for _ in range(2):
        hang(cluster, 2)
        assert (timeouts(cluster), has_failed(cluster)) == (2, False)
        cluster.world.run_for(RUN_MS)
        assert timeouts(cluster) == 0
    hang(cluster, 3)
    assert (timeouts(cluster), has_failed(cluster)) == (0, True)


def test_a_changed_value_replaces_the_monitor_and_restarts_nothing():
    cluster = cluster_with([WEB, HOME])
    results = record(cluster).recent
    for value, expected in (("2", "2"), ("often", None), ("1", "1"), ("0", None)):
        cluster.configure("n1", to_xml([f"op_defaults tolerate-timeouts={value}"]))
        cluster.run_until_idle()
        assert [each.order.meta.get("tolerate_timeouts") for each in record(cluster).recurring] == [expected]
        assert record(cluster).recent == results


@pytest.mark.parametrize("node", PLACES)
def test_the_transition_does_not_wait_for_more_than_the_first_run(node):
    cluster = cluster_with([WEB, *PLACES[node]])
    cluster.misbehave(Misbehaviour("hangs", "web", "monitor", count=1))
    cluster.configure("n1", to_xml([TWO]))
    cluster.world.run_for(1_500)
    assert (cluster.busy(), timeouts(cluster), has_failed(cluster)) == ([], 1, False)
