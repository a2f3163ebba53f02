# SPDX-License-Identifier: GPL-2.0-or-later
"""What a roll reads from the running cluster, and what it changes there."""

import pytest
from msgspec.structs import replace

from ha.admin.roll.cluster import LiveCluster
from ha.admin.roll.problems import new_problems, with_problems
from ha.attrd.msg import UpdateAttribute, Updated
from ha.client import nodes
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.proposals import commit
from ha.client.source import idle
from ha.client.source.roll_record import ATTRIBUTE, NodeProgress, Record
from tests.unit.fake_node import named_root, running_node
from tests.unit.pe.small_cib import absent, cib, primitive, running

NODES = ("n1", "N2", "n3")
NEAR = '<rsc_location id="near" rsc="web" node="N2" score="100"/>'
RECORD = Record("job", done=("n2",))
PROMOTABLE = '<meta_attributes id="m"><nvpair id="p" name="promotable" value="true"/></meta_attributes>'


@pytest.fixture
def node(short_path):
    with running_node(short_path, cib(nodes=NODES, down=["n3"], resources=primitive("web"), constraints=NEAR)) as made:
        yield made


@pytest.fixture
def cluster(node):
    return LiveCluster(node.root)


@pytest.fixture
def on_file(tmp_path, monkeypatch):
    def cluster(**parts):
        (file := tmp_path / "cib.xml").write_bytes(cib(nodes=NODES, **parts))
        monkeypatch.setenv("CIB_file", str(file))
        return LiveCluster(root)

    root = named_root(tmp_path)
    return cluster


def test_a_standby_empties_the_node_whatever_the_case_of_its_name(cluster):
    assert (cluster.online(), cluster.active_on("n2"), cluster.is_in_standby("n2")) == (["n1", "n2"], ["web"], False)
    cluster.begin_standby("n2")
    cluster.await_idle(60)
    assert (cluster.active_on("n1"), cluster.active_on("n2")) == (["web"], [])
    assert (cluster.is_in_standby("n1"), cluster.is_in_standby("n2")) == (False, True)


def test_the_end_of_a_standby_can_be_repeated_and_leaves_maintenance(node, cluster):
    commit(node.root, nodes.maintenance(node.root, ["n1"]), wait=False)
    cluster.begin_standby("n1")
    for _ in range(2):
        cluster.end_standby("n1")
        assert [each.name for each in nodes.attributes(node.root, "n1")] == ["maintenance"]


def test_standby_off_is_no_standby(on_file):
    assert not on_file(transient={"n1": {"standby": "off"}}).is_in_standby("n1")


def test_a_cluster_that_is_not_idle_in_time_stops_the_roll(cluster):
    with pytest.raises(ClientError, match="still busy") as failure:
        cluster.await_idle(0)
    assert failure.value.code == Exit.TIMEOUT


def test_a_cluster_that_only_retries_stops_the_roll_with_the_cause(node, cluster, monkeypatch):
    monkeypatch.setattr(idle, "STALLED_AFTER_S", -1)
    node.retries = ("fencing of n3 fails",)
    with pytest.raises(ClientError, match="fencing of n3 fails"):
        cluster.await_idle(20)


@pytest.mark.parametrize("call", [LiveCluster.load, LiveCluster.online, lambda cluster: cluster.await_idle(60)])
def test_a_stopped_node_stops_the_roll(short_path, call):
    with pytest.raises(ClientError) as failure:
        call(LiveCluster(named_root(short_path)))
    assert failure.value.code == Exit.NOT_CONNECTED


def test_the_record_outlives_the_reboot_of_any_node(node, cluster):
    assert cluster.load() is None
    for name in ("n1", "n2"):
        cluster.save(RECORD)
        del node.attributes[name, ATTRIBUTE]
        assert cluster.load().done == ("n2",)


def test_the_newer_record_counts_after_an_interrupted_write(node, cluster):
    def refuse_n2(request):
        if isinstance(request, UpdateAttribute) and request.node == "n2":
            return Updated(request_id=request.request_id, rc=Exit.TIMEOUT, reason="no answer")
        return None

    cluster.save(RECORD)
    node.attributes = dict(reversed(node.attributes.items()))
    node.on_request = refuse_n2
    with pytest.raises(ClientError, match="no answer"):
        cluster.save(replace(RECORD, done=("n2", "n3")))
    assert cluster.load().done == ("n2", "n3")


def test_a_damaged_record_is_forgotten_even_on_an_offline_node(node, cluster):
    cluster.save(RECORD)
    node.attributes["n3", ATTRIBUTE] = "damaged"
    cluster.forget()
    assert cluster.load() is None


def test_the_roll_itself_is_no_problem(on_file):
    failed = replace(RECORD, failure="stopped at n1").to_text().replace('"', "&quot;")
    problems = on_file(lost=["n3"]).problems()
    assert any("n3" in each.subjects for each in problems)
    with_roll = on_file(lost=["n3"], transient={"n1": {ATTRIBUTE: failed}}).problems()
    assert [each.id for each in with_roll] == [each.id for each in problems]


def test_one_more_missing_instance_is_a_new_problem(on_file):
    def with_instances_on(*names):
        resources = f'<clone id="all">{primitive("web")}</clone>'
        return on_file(resources=resources, history=[running("web", name) for name in names]).problems()

    names = ["n1", "n2", "n3"]
    progress = with_problems(NodeProgress("n1"), with_instances_on("n1", "N2"), names)
    assert not new_problems(progress, with_instances_on("n1", "n3"), names)
    assert len(new_problems(progress, with_instances_on("n1"), names)) == 1


def test_an_outage_is_an_enabled_service_that_runs_or_is_promoted_nowhere(on_file):
    resources = (
        primitive("up") + primitive("down") + primitive("off", meta={"target-role": "Stopped"})
        + f'<clone id="db">{PROMOTABLE}{primitive("pg")}</clone><primitive id="f" class="stonith" type="fence_dummy"/>'
    )  # fmt: skip
    cluster = on_file(resources=resources, history=[running("up", "n1"), running("pg", "n1")])
    assert sorted(each.id for each in cluster.outages()) == ["not-promoted:db", "resource-not-running:down"]


def test_a_rehearsal_names_only_the_nodes_that_a_service_needs(on_file):
    bans = "".join(
        f'<rsc_location id="not-{name}" rsc="web" node="{name}" score="-INFINITY"/>' for name in ("n1", "n3")
    )
    history = [running("web", "N2"), absent("web", ["n1", "n3"])]
    found = on_file(resources=primitive("web"), constraints=bans, history=history).rehearse(["n1", "n2", "gone"])
    assert list(found) == ["n1", "n2"] and not found["n1"].obstacles
    assert found["n2"].obstacles[0].startswith("web would stop and stay down")
