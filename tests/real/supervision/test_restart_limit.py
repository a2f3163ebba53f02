# SPDX-License-Identifier: GPL-2.0-or-later
"""A node whose worker exceeds its restart limit stops its resources before its peers may start them.

The host is healthy and fencing is disabled. The agents' own log is the evidence.
"""

from __future__ import annotations

import contextlib
import os
import re
import shutil
import signal
import time
from collections.abc import Iterator
from functools import partial

import pytest

from ha.rmd.io.pidfile import holder
from ha.root import Root, shipped
from tests.real.support import cluster
from tests.real.support.cluster import TestCluster
from tests.real.support.waiting import wait_for

pytestmark = pytest.mark.heavy

GRACE_S = 8
"""The stops take STOP_DELAY_S each; deadtime is a second."""
STOP_DELAY_S = 0.5
MAX_DEATHS = 2

CONFIGURATION = """\
<configuration>
  <crm_config><cluster_property_set id="cib-bootstrap-options">
    <nvpair id="cib-bootstrap-options-stonith-enabled" name="stonith-enabled" value="false"/>
    <nvpair id="cib-bootstrap-options-takeover-grace" name="takeover-grace" value="{grace}s"/>
  </cluster_property_set></crm_config>
  <resources><group id="both">{first}{second}</group></resources>
</configuration>
"""


@contextlib.contextmanager
def with_a_group(nodes: int) -> Iterator[TestCluster]:
    with cluster.running(nodes, prepare=allow_few_deaths) as running:
        recorders = [running.recorder(name, stop_delay=STOP_DELAY_S) for name in ("first", "second")]
        running.load(CONFIGURATION.format(grace=GRACE_S, first=recorders[0], second=recorders[1]))
        running.settle()
        yield running


@pytest.fixture
def c() -> Iterator[TestCluster]:
    """One node, for the tests that need no failover."""
    with with_a_group(1) as running:
        yield running


@pytest.fixture
def three() -> Iterator[TestCluster]:
    with with_a_group(3) as running:
        yield running


def allow_few_deaths(root: Root) -> None:
    shutil.copytree(shipped("supervisor.d"), root.supervisor_dir)
    for path in root.supervisor_dir.glob("*.conf"):
        text, limit = path.read_text(), f'HA_RESTARTS="{MAX_DEATHS}/600"'
        known = re.search(r"^environment=.*$", text, re.MULTILINE)
        path.write_text(text.replace(known[0], f"{known[0]},{limit}") if known else f"{text}environment={limit}\n")


def log_of(c: TestCluster, node: str) -> str:
    return (c.layout.root(node).log_dir / "rmd.log").read_text()


def kill_until_given_up(c: TestCluster, node: str, worker: str) -> None:
    text = f"{worker} was restarted more than {MAX_DEATHS} times"
    already = log_of(c, node).count(text)
    while log_of(c, node).count(text) == already:
        if pid := c.pid_of(node, worker):
            os.kill(pid, signal.SIGKILL)
            wait_for(partial(has_ended, c, node, worker, pid), f"{worker} ({pid}) has ended")


def has_ended(c: TestCluster, node: str, worker: str, pid: int) -> bool:
    return c.pid_of(node, worker) != pid


@pytest.mark.parametrize("worker", ["heartbeat", "ccm", "cib"])
def test_unordered_resources_stop_in_parallel(c: TestCluster, worker: str) -> None:
    """The takeover grace covers the longest chain of stops, not their sum."""
    (node,) = wait_for(lambda: c.where("second"), "the group runs")
    c.load(
        f"<configuration><resources>{c.recorder('third', stop_delay=4 * STOP_DELAY_S)}</resources><constraints>"
        f'<rsc_location id="here" rsc="both" node="{node}" score="100"/>'
        '<rsc_colocation id="beside" rsc="third" with-rsc="both" score="INFINITY"/></constraints></configuration>'
    )
    wait_for(lambda: c.where("third") == [node], "the third runs beside the group")
    c.settle()
    before = len(c.events())
    kill_until_given_up(c, node, worker)
    wait_for(lambda: holder(c.layout.root(node).run_dir / "rmd.pid") is None, f"rmd of {node} has ended")
    events = [(event.resource, event.action) for event in c.events()[before:]]
    assert events.index(("second", "stop")) < events.index(("third", "stopped"))
    assert events.index(("second", "stopped")) < events.index(("first", "stop"))


@pytest.mark.parametrize("worker", ["crmd", "heartbeat"])
def test_a_node_at_the_restart_limit_stops_its_resources_before_failover(three: TestCluster, worker: str) -> None:
    c = three
    (node,) = wait_for(lambda: c.where("second"), "the group runs")
    c.settle()
    before = len(c.events())
    kill_until_given_up(c, node, worker)
    given_up_s = time.time()
    wait_for(lambda: holder(c.layout.root(node).run_dir / "rmd.pid") is None, f"rmd of {node} has ended")
    assert "all resources are stopped; this node is leaving the cluster" in log_of(c, node)
    wait_for(lambda: c.where("second"), "the group runs elsewhere", GRACE_S + 30)
    events = c.events()[before:]
    stops = [("second", "stop"), ("second", "stopped"), ("first", "stop"), ("first", "stopped")]
    assert [(event.resource, event.action) for event in events[:4]] == stops
    assert [event.node == node for event in events] == [True] * 4 + [False] * (len(events) - 4)
    assert node not in c.where("first") + c.where("second")
    print(
        f"{worker} given up: both are stopped {(events[3].at_s - given_up_s) * 1000:.0f} ms after that,"
        f" the first start elsewhere is {(events[4].at_s - events[3].at_s) * 1000:.0f} ms later"
    )


def test_a_stanza_can_have_the_resources_stopped_without_the_crmd(c: TestCluster) -> None:
    """Without stonithd the crmd could still shut down cleanly, and by default it would."""
    (node,) = wait_for(lambda: c.where("second"), "the group runs")
    (stanza,) = c.layout.root(node).supervisor_dir.glob("*-stonithd.conf")
    stanza.write_text(stanza.read_text().replace("environment=", 'environment=HA_ESCALATION="stop",'))
    former = c.pid_of(node, "stonithd")
    c.run(node, "rmd", "--reload")
    wait_for(lambda: c.pid_of(node, "stonithd") not in (0, former), "the stanza is in force")
    c.settle()
    before = len(c.events())
    kill_until_given_up(c, node, "stonithd")
    wait_for(lambda: holder(c.layout.root(node).run_dir / "rmd.pid") is None, f"rmd of {node} has ended")
    assert "stonithd is no longer restarted; asking lrmd to stop all resources on this node" in log_of(c, node)
    assert "asked crmd to leave" not in log_of(c, node)
    assert [event.resource for event in c.events()[before:] if event.action == "stopped"] == ["second", "first"]
