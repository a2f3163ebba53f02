# SPDX-License-Identifier: GPL-2.0-or-later
"""The order of a move's steps, and what it does after a kill or a failure."""

import itertools

import pytest
from lxml import etree

from ha.admin.adoption import maintenance, readiness
from ha.admin.kit.cib_text import view
from ha.client.errors import ClientError
from tests.unit.adoption.fake_cluster import NODES, FakeCluster, Killed, idle_cib, with_options


def state_of(cluster):
    """Return all that a move must leave as it was."""
    cib = cluster.cib
    return (
        [(each.tag, dict(each.attrib)) for each in cib.find("configuration").iter()],
        readiness.running_services(view(cluster.path.read_bytes())),
        sorted(cib.xpath("//ticket_state/@granted | //node_state[@id='r1']//nvpair/@value")),
        dict(cluster.records),
    )


@pytest.mark.heavy
@pytest.mark.parametrize("then", ["Heartbeat", "Pacemaker"])
@pytest.mark.parametrize("options", [{}, {"maintenance_mode": "true"}, {"maintenance_mode": "no"}], ids=str)
def test_a_move_that_is_killed_after_any_change_goes_on_or_back_from_another_node(tmp_path, options, then):
    for count in itertools.count():
        cluster = FakeCluster(tmp_path, with_options(idle_cib(), **options))
        before, cluster.killed_after = state_of(cluster), count
        try:
            cluster.move("Heartbeat")
            break
        except Killed:
            cluster.killed_after = None
        cluster.move(then, on="n2")
        assert (cluster.managers, state_of(cluster)) == (dict.fromkeys(NODES, then), before), cluster.changes
    assert count > 15
    assert state_of(cluster) == before
    assert before[1:3] == ({"r1": ("db",), "n2": ("web",)}, ["1", "true"])


def test_a_ticket_that_is_revoked_during_an_interruption_stays_revoked(tmp_path):
    cluster = FakeCluster(tmp_path)
    cluster.killed_after = 6
    with pytest.raises(Killed):
        cluster.move("Heartbeat")
    assert cluster.managers == {"n1": "Pacemaker", "n2": None}
    cluster.killed_after = None
    cluster.path.write_bytes(cluster.path.read_bytes().replace(b'granted="true"', b'granted="false"'))
    with pytest.raises(ClientError, match="would stop web on n2"):
        cluster.move("Heartbeat")
    assert cluster.cib.xpath("//ticket_state/@granted") == ["false"]


def test_the_dc_stops_last(tmp_path):
    cluster = FakeCluster(tmp_path)
    cluster.move("Heartbeat")
    assert [each for each in cluster.changes if each.startswith("Stop")] == ["Stop n2", "Stop n1"]


def test_maintenance_stays_if_the_plan_starts_a_service_until_the_operator_ends_it(tmp_path):
    cluster = FakeCluster(tmp_path)
    cluster.truth.find(".//lrm_resource[@id='web']/lrm_rsc_op[@operation='start']").set("operation", "stop")
    for _ in range(2):
        with pytest.raises(ClientError, match="Heartbeat would start web on n2"):
            cluster.move("Heartbeat")
        assert maintenance.is_on(cluster.cib, None)
    assert not cluster.survey("Pacemaker").is_blocked
    cluster.path.write_bytes(etree.tostring(maintenance.ended(cluster.cib)))
    cluster.changes.clear()
    cluster.move("Heartbeat")
    assert (cluster.changes, cluster.records) == (["Store n1", "Store n2"], dict.fromkeys(NODES))


def test_maintenance_stays_if_a_service_is_not_found_and_cannot_start(tmp_path):
    cluster = FakeCluster(tmp_path)
    for entry in cluster.truth.iterfind(".//lrm_resource[@id='web']/lrm_rsc_op"):
        entry.attrib.update({"operation": "monitor", "operation_key": "web_monitor_0", "rc-code": "5"})
    with pytest.raises(ClientError, match="does not find these resources running: web"):
        cluster.move("Heartbeat")
    assert maintenance.is_on(cluster.cib, None)


def test_maintenance_stays_if_a_node_is_not_probed(tmp_path):
    cluster = FakeCluster(tmp_path)
    history = cluster.truth.find("node_state[@id='1']//lrm_resource[@id='web']")
    history.getparent().remove(history)
    with pytest.raises(ClientError, match="have not probed all resources: n1"):
        cluster.move("Heartbeat")
    assert maintenance.is_on(cluster.cib, None)


@pytest.mark.parametrize(("stored", "admin_epoch"), [((0, 3), "0"), ((0, 500), "1"), ((4, 1), "5")])
def test_pacemakers_cib_outranks_one_from_an_earlier_run_of_heartbeat(tmp_path, stored, admin_epoch):
    cluster = FakeCluster(tmp_path)
    cluster.stored_epochs = stored
    cluster.move("Heartbeat")
    assert cluster.cib.get("admin_epoch") == admin_epoch


@pytest.mark.parametrize("manager", [None, "Heartbeat"])
@pytest.mark.parametrize("node", NODES)
def test_a_node_without_pacemaker_blocks_a_new_move(tmp_path, node, manager):
    cluster = FakeCluster(tmp_path)
    cluster.managers[node] = manager
    (concern,) = cluster.survey("Heartbeat").concerns
    assert (concern.blocks, concern.text) == (True, f"these nodes are not online under Pacemaker: {node}")
    assert (concern.subjects, concern.id) == ((node,), f"node-offline:{node}")
    assert not cluster.changes


@pytest.mark.parametrize("target", ["Heartbeat", "Pacemaker"])
def test_an_unreachable_node_blocks_a_move(tmp_path, target):
    cluster = FakeCluster(tmp_path)
    cluster.unreachable.add("n2")
    found = cluster.survey(target)
    assert (found.is_blocked, found.is_done, found.concerns[0].text) == (True, False, "no route to n2")
