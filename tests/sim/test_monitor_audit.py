# SPDX-License-Identifier: GPL-2.0-or-later
"""The DC starts a monitor again that the status has and the node lacks, and touches nothing else."""

import pytest

from ha.crm.core.dc.monitor_audit import INTERVAL_MS, MAX_INTERVAL_MS
from ha.lib.machine import Local, Received, Send
from ha.lrm.model.records import RESOURCE_PREFIX
from ha.lrm.msg import Account, CancelOperation
from ha.sim.adapters.lrm import spool
from ha.sim.agents import Misbehaviour
from ha.sim.configuration import to_xml
from tests.sim.planted import Planted
from tests.sim.test_node_reports import WEB, cluster_with

pytestmark = pytest.mark.heavy_repeats

REPAIR_MS = INTERVAL_MS + 1_000
REMOTE = ["primitive r1 ocf:pacemaker:remote op monitor interval=30s", "location r r1 100: n2", WEB[0]]


def lose(cluster, node, resource_id, interval_ms, remote_node=""):
    """Cancel a monitor behind the DC's back."""
    request = CancelOperation(resource_id=resource_id, operation="monitor", interval_ms=interval_ms, node=remote_node)
    cluster.process(node, "connectd" if remote_node else "lrmd").post(Received(Local("crmd"), request))
    cluster.world.run_for(100)


def is_monitored(cluster, node, resource_id="web", interval_ms=10_000):
    calls = cluster.computer(node).agents.monitor_calls
    before = calls[resource_id, interval_ms]
    cluster.world.run_for(interval_ms + 1_000)
    return calls[resource_id, interval_ms] > before


def actions(cluster):
    return [str(line) for line in cluster.world.trace if line.kind in ("agent", "fence")]


def repairs(cluster):
    return [line.text for line in cluster.world.trace if line.kind == "warning" and "is in the status" in line.text]


@pytest.mark.parametrize(("node", "layer"), [("n1", "heartbeat"), ("n2", "heartbeat"), ("n2", "corosync")])
def test_a_monitor_lost_with_an_unreadable_record_is_started_again(node, layer):
    cluster = cluster_with([WEB[0], f"location home web 100: {node}"], layer=layer)
    before = actions(cluster)
    spool(cluster.node(node).host).records[RESOURCE_PREFIX + "web"] = b"\xc1"
    cluster.kill(node, "lrmd")
    assert not is_monitored(cluster, node)
    cluster.world.run_for(REPAIR_MS)
    assert is_monitored(cluster, node)
    cluster.world.run_for(2 * INTERVAL_MS)
    assert (len(repairs(cluster)), actions(cluster)) == (1, before)
    cluster.node(node).agents.break_resource("web")
    cluster.world.run_for(12_000)
    assert cluster.places() == {"web": [node]}


@pytest.mark.heavy
def test_a_promoted_instance_keeps_its_role():
    cluster = cluster_with([
        "primitive db ocf:pacemaker:Stateful op monitor interval=10s role=Promoted",
        "clone dbs db meta promotable=true", "location lead dbs role=Promoted 100: n2",
    ])  # fmt: skip
    before = actions(cluster)
    lose(cluster, "n2", "db", 10_000)
    cluster.world.run_for(REPAIR_MS)
    assert is_monitored(cluster, "n2", "db")
    assert (len(repairs(cluster)), actions(cluster)) == (1, before)


@pytest.mark.heavy
@pytest.mark.parametrize(("on_fail", "failing_runs"), [("ignore", None), ("block", 1)])
def test_a_monitor_that_has_failed_is_started_again_without_a_recovery(on_fail, failing_runs):
    cluster = cluster_with([f"{WEB[0]} on-fail={on_fail}", WEB[1]])
    cluster.misbehave(Misbehaviour("fails", "web", "monitor", count=failing_runs))
    cluster.world.run_for(25_000)
    before = actions(cluster)
    lose(cluster, "n2", "web", 10_000)
    cluster.world.run_for(REPAIR_MS)
    assert is_monitored(cluster, "n2")
    assert (len(repairs(cluster)), actions(cluster)) == (1, before)


@pytest.mark.heavy
@pytest.mark.parametrize("lost", [("web", 10_000, "r1"), ("r1", 30_000)])
def test_the_monitors_of_a_remote_node_are_started_again(lost):
    cluster = cluster_with([*REMOTE, "location home web 100: r1"])
    before = actions(cluster)
    lose(cluster, "n2", *lost)
    cluster.world.run_for(REPAIR_MS)
    pokes = cluster.computer("r1").pokes()
    assert is_monitored(cluster, "r1")
    cluster.world.run_for(30_000)
    assert cluster.computer("r1").pokes() > pokes
    assert (len(repairs(cluster)), actions(cluster)) == (1, before)


@pytest.mark.heavy
def test_nothing_is_repaired_after_a_recovery_or_in_maintenance():
    cluster = cluster_with(WEB)
    cluster.node("n2").agents.break_resource("web")
    cluster.world.run_for(2 * REPAIR_MS)
    cluster.configure("n1", to_xml(["property maintenance-mode=true"]))
    cluster.world.run_for(REPAIR_MS)
    assert not is_monitored(cluster, "n2")
    assert repairs(cluster) == []


@pytest.mark.heavy
def test_a_monitor_lost_just_before_maintenance_stays_off_until_its_end():
    cluster = cluster_with(WEB)
    lose(cluster, "n2", "web", 10_000)
    cluster.configure("n1", to_xml(["property maintenance-mode=true"]))
    cluster.world.run_for(REPAIR_MS)
    assert not is_monitored(cluster, "n2")
    cluster.configure("n1", to_xml(["property maintenance-mode=false"]))
    assert is_monitored(cluster, "n2")


@pytest.mark.heavy
def test_a_stop_that_outlasts_its_transition_is_left_alone():
    cluster = cluster_with([f"{WEB[0]} op stop timeout=100s", WEB[1]])
    cluster.misbehave(Misbehaviour("slow", "web", "stop", extra_ms=60_000))
    cluster.configure("n1", to_xml(["location away web -inf: n2"]))
    cluster.world.run_for(1_000)
    cluster.configure("n1", to_xml(["primitive other ocf:heartbeat:Dummy"]))
    cluster.world.run_for(REPAIR_MS + 10_000)
    assert ("other" in cluster.places(), cluster.node("n2").agents.state("web")) == (True, "stopping")
    assert repairs(cluster) == []


@pytest.mark.heavy
def test_the_monitor_of_an_unmanaged_resource_is_started_again():
    cluster = cluster_with(WEB)
    cluster.configure("n1", to_xml(["rsc_defaults is-managed=false"]))
    cluster.run_until_idle()
    lose(cluster, "n2", "web", 10_000)
    cluster.world.run_for(REPAIR_MS)
    assert is_monitored(cluster, "n2")


class LateAccounts(Planted):
    """Holds each account back until its next step after `is_holding` is cleared."""

    worker = "lrmd"
    is_holding, held = True, ()

    def filter_effects(self, event, effects, now):
        accounts = [each for each in effects if isinstance(each, Send) and isinstance(each.message, Account)]
        self.held = (*self.held, *accounts)
        released, self.held = ((), self.held) if self.is_holding else (self.held, ())
        return [*(each for each in effects if each not in accounts), *released]


def test_an_account_from_before_a_transition_is_discarded():
    cluster = cluster_with([], LateAccounts)
    lrmd = cluster.process("n2", "lrmd")
    assert cluster.world.run_while(lambda: not lrmd.machine.held, REPAIR_MS)
    cluster.configure("n1", to_xml(WEB))
    cluster.world.run_for(700)
    assert cluster.query("n1", "//lrm_rsc_op[@id='web_monitor_10000']").rc == 0
    lrmd.machine.is_holding = False
    lose(cluster, "n2", "unknown", 1)
    cluster.world.run_for(2_000)
    assert (lrmd.machine.held, repairs(cluster)) == ((), [])


@pytest.mark.heavy
def test_a_node_without_an_account_is_left_alone():
    cluster = cluster_with(WEB, LateAccounts)
    assert cluster.state("n1").dc != "n2"
    cluster.world.run_for(2 * REPAIR_MS)
    assert repairs(cluster) == []


@pytest.mark.heavy
def test_frequent_transitions_do_not_prevent_the_repair():
    cluster = cluster_with([*WEB, "primitive other ocf:heartbeat:Dummy"])
    lose(cluster, "n2", "web", 10_000)
    for _ in range(MAX_INTERVAL_MS // 20_000 + 1):
        cluster.clean_up("other", "n1", only_failed=False)
        cluster.world.run_for(20_000)
    assert len(repairs(cluster)) == 1
