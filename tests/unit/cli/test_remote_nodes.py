# SPDX-License-Identifier: GPL-2.0-or-later
"""What operators see of remote nodes, guest nodes and bundles, on CIB files."""

import json
import stat
import tempfile
import time
from functools import cache

import pytest
from click.testing import CliRunner
from lxml import etree

from ha.cli.compat import crm_mon
from ha.cli.ha.root_group import main
from ha.client import remote_nodes
from ha.client.check.remote_nodes import connection_findings
from ha.client.configuration import parse_form
from ha.client.errors import ClientError
from ha.client.forecast.baseline import settle
from ha.client.health.placement import placement_of
from ha.client.health.verdict import resource_objection
from ha.client.metrics.status_families import families_of
from ha.client.rehearsal.cases import Fault, Stage
from ha.client.rehearsal.source import read_source
from ha.client.source.log_lines import LogLine
from ha.client.status.from_cib import status_of
from ha.client.timeline.incidents import incidents_in
from ha.config.agents import Catalog
from ha.config.validation.validator import validate
from ha.lib import log_events as logged
from ha.pe.simulate.edited_cib import EditedCib, Result
from ha.pe.view import view_of
from ha.root import Root
from tests.unit.cli import test_validation as small
from tests.unit.mgmtd.test_health_verdict import answers

NOW_S = int(time.time())
CLUSTER = """
nodes:
  n1: {}
  n2: {}
  n3: {}
  r1: {remote: {address: 192.0.2.11, monitor: 10s}}
  r2: {remote: {address: 192.0.2.12, reconnect-interval: 60s}, attributes: {rack: b}}
fencing: {devices: {power: {agent: fence_playground, params: {socket: /s, pcmk_host_list: n1 n2 n3 r1 r2}}}}
defaults: {resource: {resource-stickiness: 100}}
resources:
  app: {agent: Dummy}
  vm: {agent: Dummy, meta: {remote-node: g1}}
  web:
    bundle:
      podman: {image: web, replicas: 3, promoted-max: 1}
      network: {control-port: 3122}
      resource: {httpd: {agent: Dummy}}
constraints:
  - location: {resource: app, node: r1, score: 50}
  - location: {resource: r1, node: n1, score: 50}
  - location: {resource: r2, node: n2, score: 50}
  - location: {resource: vm, node: n3, score: 50}
  - location: {resource: web, rule: {score: -INFINITY, all: [{attribute: "#kind", operation: ne, value: cluster}]}}
"""


def settled(root, text=CLUSTER):
    source = read_source(root, parse_form(text.encode(), "c.yaml"))
    return settle(source.cib, source.settings, NOW_S)


@cache
def idle_cib():
    with tempfile.TemporaryDirectory(prefix="ha-", dir="/tmp") as folder:
        return settled(Root.choose(folder)).cib.replace(b"<cib ", b'<cib dc-uuid="n1" ')


@pytest.fixture
def root(short_path):
    return Root.choose(str(short_path))


@pytest.fixture
def file(root, tmp_path, monkeypatch):
    path = tmp_path / "cib.xml"
    path.write_bytes(idle_cib())
    monkeypatch.setenv("CIB_file", str(path))
    monkeypatch.setenv("HA_ROOT", root.prefix)
    return path


def ha(line, code=0):
    result = CliRunner().invoke(main, line.split(), catch_exceptions=False)
    assert result.exit_code == code, result.output
    return " ".join(result.output.split())


def status():
    return json.loads(ha("status --output-as json"))


def lose_for_good(file, name, host, reason):
    """Leave the CIB as after a fencing, when the connection could not be started again on any node."""
    cib = EditedCib(file.read_bytes())
    cib.forget_node(name)
    cib.set_node(name, up=False)
    for node in ("n1", "n2", "n3"):
        state = cib.node_state(node)
        history = cib.histories(state)[name]
        digest = history[0].get("op-digest")
        cib.record(history, Result(name, "start", 0, node, 1, 0, None))
        cib.record(history, Result(name, "stop", 0, node, 0, 0, None))
        failure = history.find(f"lrm_rsc_op[@id='{name}_last_failure_0']")
        failure.attrib.update(
            {"exit-reason": reason, "op-digest": digest, "last-rc-change": str(NOW_S + (node == host))}
        )
        cib.set_transient(state, f"fail-count-{name}#start_0", "INFINITY")
    file.write_bytes(cib.text())


# Status --------------------------------------------------------------------------------------------------------------


def test_the_status_shows_kinds_connection_hosts_and_replicas(file):
    found = status()
    assert {node["name"]: (node["kind"], node["connection_host"]) for node in found["nodes"]} == {
        **dict.fromkeys(("n1", "n2", "n3"), ("cluster", None)),
        "r1": ("remote", "n1"), "r2": ("remote", "n2"), "g1": ("guest", "n3"),
    }  # fmt: skip
    [bundle] = found["bundles"]
    assert sorted((each["state"], each["node"]) for each in bundle["replicas"]) == [("started", f"n{n}") for n in "123"]
    assert sum(each["promoted"] for each in bundle["replicas"]) == 1
    assert found["problems"] == []
    text = ha("status")
    assert "r1 online 1 remote n1" in text and "BUNDLE REPLICA STATE NODE" in text
    assert "web-podman-0" not in text and "web-podman-0" in ha("status --full")


def test_a_node_that_cannot_be_reached_is_one_problem_with_its_cause(file):
    lose_for_good(file, "r2", "n3", "port 3121 refused the connection")
    [problem] = status()["problems"]
    assert problem["text"] == "r2 is offline: n3 cannot connect to it: port 3121 refused the connection"
    assert problem["remedy"].endswith("tries again every 60 s; to try now: ha resource cleanup r2")
    ha("status --check", 1)
    metrics = {family.name: family for family in families_of(status_of(view_of(file.read_bytes(), NOW_S)))}
    assert metrics["ha_remote_node_connected"].samples[("kind", "remote"), ("node", "r2")] == 0
    assert metrics["ha_bundle_replicas_running"].samples == {(("bundle", "web"),): 3}


def test_a_resource_is_explained_by_the_connection_of_its_only_node(file):
    for node in ("n1", "n2", "n3", "r2", "g1"):
        ha(f"resource ban app {node}")
    lose_for_good(file, "r1", "n1", "the key differs")
    assert "app depends on r1; on n1, n2, n3: start of r1 failed: the key differs" in ha("explain app")
    assert "remote node" not in ha("explain r1")
    assert "and will stay there" in ha("explain web --node n1")


@pytest.mark.parametrize("cause", ["fenced", "its connection host was lost"])
def test_a_node_is_offline_while_its_connection_is_being_started(file, cause, capsys):
    cib = EditedCib(file.read_bytes())
    cib.forget_node("r1")
    cib.set_node("r1", up=cause != "fenced")
    cib.node_state("r1").set("connection_host", "n1" if cause == "fenced" else "n2")
    history = cib.histories(cib.node_state("n1"))["r1"]
    history[:] = [history.find("lrm_rsc_op[@operation='start']")]
    history[0].attrib.update({"op-status": "-1", "call-id": "-1", "rc-code": "193"})
    file.write_bytes(cib.text())
    [node] = (each for each in status()["nodes"] if each["name"] == "r1")
    assert (node["state"], node["connection_host"]) == ("offline", None)
    assert node["reason"] == "the cluster is connecting to it"
    assert crm_mon.main(["--xml-file", str(file), "--output-as=xml"]) == 0
    assert etree.fromstring(capsys.readouterr().out).xpath("nodes/node[@name='r1']/@online") == ["false"]
    assert crm_mon.main(["--xml-file", str(file), "-1"]) == 0
    assert "RemoteOFFLINE: [ r1 ]" in capsys.readouterr().out


def test_a_new_remote_node_is_pending_and_not_lost(file):
    ha("node add --remote r3")
    [node] = (each for each in status()["nodes"] if each["name"] == "r3")
    assert (node["state"], node["lost"]) == ("pending", False)


def test_a_bundle_is_healthy_where_a_replica_runs_and_promoted_on_one_node(file):
    cluster = view_of(file.read_bytes(), NOW_S)
    for replica in status()["bundles"][0]["replicas"]:
        placement = placement_of(cluster, replica["node"])
        running = answers(lrmd={replica["container"]: "started", replica["name"]: "started"})
        for name in ("web", "httpd"):
            assert resource_objection(running, placement, name, promoted=False) == ""
            assert (resource_objection(running, placement, name, promoted=True) == "") == replica["promoted"]
        stopping = answers(lrmd={replica["container"]: "stopping", replica["name"]: "started"})
        assert "is stopping" in resource_objection(stopping, placement, "web", promoted=False)


# Verbs ---------------------------------------------------------------------------------------------------------------


def test_a_remote_node_is_added_and_deleted(file):
    before = etree.parse(file).xpath("//resources//@id")
    output = ha("node add --remote r3 --address 192.0.2.13 --port 3122 --monitor 5s")
    assert "no fence device covers the remote node r3" in output
    assert json.loads(ha("config export --output-as json"))["nodes"]["r3"]["remote"]["address"] == "192.0.2.13"
    ha("node attribute r3 rack=a")
    ha("constraint location app r3")
    assert "still names r3" in ha("node delete R3")
    assert etree.parse(file).xpath("//resources//@id") == before
    assert not etree.parse(file).xpath("//node[@id='r3']")


@pytest.mark.parametrize(
    ("line", "code", "message"),
    [
        ("add --remote N1", 108, "there is already a node n1"),
        ("add --remote g1", 108, "there is already a node g1"),
        ("add --remote app", 108, "already used by a primitive"),
        ("add --remote 192.0.2.13", 78, "invalid name '192.0.2.13'"),
        ("add --remote r3 --address 192.0.2.13:3121", 78, "without a port"),
        ("add --remote r3 --reconnect-interval soon", 78, "expected a time"),
        ("add --remote r3 --address 192.0.2.11", 78, "192.0.2.11 port 3121 is the node r1 already"),
        ("add --remote r3 --votes 1", 2, "has no vote"),
        ("add --remote r3 r4 --address a", 2, "one by one"),
        ("add r3 --port 1", 2, "--port needs --remote"),
        ("delete g1", 64, "ha resource set vm --unset-meta remote-node"),
        ("delete web-0", 64, "ha resource delete web"),
    ],
)
def test_a_refusal_names_its_cause_and_changes_nothing(file, line, code, message):
    before = file.read_bytes()
    result = CliRunner().invoke(main, ["node", *line.split()])
    assert result.exit_code == code and message in " ".join(result.output.split())
    assert file.read_bytes() == before


@pytest.mark.parametrize("line", ["show g1", "stop g1", "move g1 n1", "delete web-0", "set web-podman-0 a=b"])
def test_a_verb_on_an_implicit_resource_names_its_owner(file, line):
    assert ha(f"resource {line}", 2).endswith("name vm" if "g1" in line else "name web")


def test_a_host_that_is_a_node_under_another_name_is_not_contacted(root, file):
    ha("node add --remote r3 --address 127.0.0.1 --port 1")
    with pytest.raises(ClientError, match="localhost port 1 is the node r3 already"):
        remote_nodes.check_host(root, "localhost", 1)


def test_the_key_is_created_once_and_checked(root, file):
    cluster = view_of(file.read_bytes(), NOW_S)
    assert "authkey is missing" in [each.what for each in connection_findings(root, cluster)][-1]
    path = remote_nodes.create_key(root)
    key = path.read_bytes()
    assert (len(key), stat.S_IMODE(path.stat().st_mode), list(path.parent.iterdir())) == (256, 0o640, [path])
    assert "is unchanged" in ha("keys remote")
    assert path.read_bytes() == key
    assert not [each for each in connection_findings(root, cluster) if each.code == "remote-key"]
    path.parent.chmod(0o755)
    path.chmod(0o644)
    assert "every user can read" in [each.what for each in connection_findings(root, cluster)][-1]


# Validation ----------------------------------------------------------------------------------------------------------

UNFENCED = small.pairs("cluster_property_set", "o", {"stonith-enabled": "false"})
REMOTE = small.primitive("ocf:pacemaker:remote", {}, name="r1")
ELSEWHERE = small.primitive("ocf:acme:elsewhere", {})


def guest(name, resource="vm", **meta):
    return small.primitive(meta={"remote-node": name, **meta}, name=resource)


def placed(node, score, more=""):
    return f'<rsc_location id="l-{node}" rsc="r" node="{node}" score="{score}" {more}/>'


@pytest.mark.parametrize(
    ("resources", "constraints", "expected"),
    [
        (guest("ALPHA"), "", "error: invalid name 'ALPHA' for a guest node: a cluster node has that name"),
        (guest("vm"), "", "error: invalid name 'vm' for a guest node: a resource has that name"),
        (guest("g") + guest("G", "vm2"), "", "error: invalid name 'G' for a guest node: the guest node of resource vm"),
        (guest("g", **{"remote-port": "70000"}), "", "error: guest node g: invalid remote-port '70000'"),
        (small.primitive("ocf:pacemaker:remote", {"sever": "a"}), "", "error: resource r: ocf:pacemaker:remote has no"),
        (f'<clone id="c">{guest("g")}</clone>', "", "warning: resource vm defines no guest node"),
        (f'<group id="c">{REMOTE}</group>', "", "warning: resource r1 defines no remote node"),
        (f'<bundle id="b">{ELSEWHERE}</bundle>', "", "warning: bundle b: its resource is never started"),
        (REMOTE + ELSEWHERE, "", "error: resource r: agent ocf:acme:elsewhere is not installed"),
        (REMOTE + ELSEWHERE, placed("r1", 10), "warning: resource r: agent ocf:acme:elsewhere is not installed"),
        (REMOTE + ELSEWHERE, placed("alpha", "-INFINITY"), None),
        (REMOTE + ELSEWHERE, placed("r1", 1, 'resource-discovery="exclusive"'), None),
        (guest("g") + ELSEWHERE, placed("alpha", "-INFINITY"), None),
    ],
)
def test_validation(resources, constraints, expected, monkeypatch):
    metadata = "<resource-agent><parameters><parameter name='server'/></parameters></resource-agent>"
    monkeypatch.setitem(small.INSTALLED, small.Agent("ocf", "pacemaker", "remote"), metadata)
    configuration = small.configuration(resources, constraints, f"<crm_config>{UNFENCED}</crm_config>")
    found = [f"{each.severity}: {each}" for each in validate(configuration, Catalog(small.FakeAgents()))]
    assert [text[: len(expected or "")] for text in found] == ([expected] if expected else [])


# Rehearsal -----------------------------------------------------------------------------------------------------------


def results(case):
    return {each.resource: each.result for each in case.outcomes}


def test_the_loss_of_a_connection_host_restarts_nothing_on_the_remote_node(root):
    case = Stage(settled(root)).play(Fault(("n1",)))
    assert (case.fenced, results(case)["r1"], case.is_problem) == (("n1",), "moved", False)
    assert "app" not in results(case)
    assert results(case)["httpd"] in ("reduced", "promoted")


@pytest.mark.heavy_repeats
@pytest.mark.parametrize("lost", [("r1",), ("r2",), ("n1", "r1")])
def test_a_lost_remote_node_is_fenced_and_its_resources_move(root, lost):
    case = Stage(settled(root)).play(Fault(lost))
    assert (set(case.fenced), case.is_problem) == (set(lost), False)
    assert results(case).get("app") == ("moved" if "r1" in lost else None)


def test_a_remote_node_that_is_lost_with_its_connection_host_is_fenced_when_every_node_has_tried_it(root):
    stage = Stage(settled(root))
    alone, together = (
        next(each.recovery.bound_ms for each in stage.play(Fault(lost)).outcomes if each.resource == "app")
        for lost in (("r1",), ("n1", "r1"))
    )
    monitor, fencing, connection, start = 10_000 + 30_000, 60_000, 60_000, 20_000
    assert alone == monitor + fencing + start
    assert together >= 2 * connection + fencing + start


@pytest.mark.heavy_repeats
@pytest.mark.parametrize(
    ("old", "new", "reason"),
    [("r1 r2}", "r2}", "r1 cannot be fenced"), ("monitor: 10s", "monitor: false", "has no monitor")],
)
def test_a_remote_node_that_is_not_fenced_blocks_its_resources(root, old, new, reason):
    [outcome] = Stage(settled(root, CLUSTER.replace(old, new))).play(Fault(("r1",))).outcomes
    assert (outcome.resource, outcome.result, outcome.is_problem) == ("app", "blocked", True)
    assert reason in outcome.reasons[0].text


# The time line -------------------------------------------------------------------------------------------------------


def test_the_loss_of_a_remote_node_is_one_incident():
    events = [
        logged.RemoteNodeConnected("r1", "n2"), logged.RemoteNodeLost("r1", "n2"),
        logged.RecoveryResourceFailed(100_002, "r1", "monitor", "n2"), logged.RecoveryFencing(100_003, "r1"),
        logged.RecoveryFenced(100_004, "r1"), logged.RecoveryStarted(100_005, "app", "n3"),
        logged.RemoteNodeConnected("r1", "n2"), logged.RecoveryDone(100_007, "idle", True, (), 0),
    ]  # fmt: skip
    lines = [LogLine(100_000 + at, "n1", "crmd", 9, "notice", "text", event) for at, event in enumerate(events)]
    [incident] = incidents_in(lines)
    assert (incident.lost, incident.outcome.state) == (["r1"], "recovered")
    assert [entry.kind for entry in incident.entries] == [
        "disconnected", "loss-seen", "fencing", "fenced", "started", "connected", "done",
    ]  # fmt: skip
