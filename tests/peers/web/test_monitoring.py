# SPDX-License-Identifier: GPL-2.0-or-later
"""Prometheus and HAProxy with the shipped examples, against one mgmtd for each node of a playground.

Each mgmtd runs outside its node's power supply, so it keeps answering beside a stale CIB when the node is off.
"""

import contextlib
import shutil
import socket
import socketserver
import ssl
import subprocess
import threading

import httpx
import pytest

from tests.monitoring_kit import KIT, needs, panel_queries, rules
from tests.real.support.forked_ha import running
from tests.real.support.mgmtd_server import serving
from tests.real.support.waiting import wait_for
from tests.unit.cli.openmetrics_checker import check, value_of

PROMOTABLE_AGENT = """#!/bin/sh
state=$HA_RSCTMP/promotable.state
case $1 in
  start|demote) echo 0 >"$state" ;;
  promote) echo 8 >"$state" ;;
  stop) rm -f "$state" ;;
  monitor) [ -f "$state" ] || exit 7; exit "$(cat "$state")" ;;
  meta-data) echo '<resource-agent name="promotable"><version>1.1</version><parameters/><actions/></resource-agent>' ;;
  *) exit 3 ;;
esac
"""
CONFIGURATION = """<configuration>
  <resources>
    <primitive id="web" class="ocf" provider="heartbeat" type="Dummy"/>
    <clone id="db-clone">
      <meta_attributes id="db-meta"><nvpair id="db-promotable" name="promotable" value="true"/></meta_attributes>
      <primitive id="db" class="ocf" provider="test" type="promotable"/>
    </clone>
  </resources>
  <constraints>
    <rsc_location id="web-n1" rsc="web" node="n1" score="200"/>
    <rsc_location id="web-n3" rsc="web" node="n3" score="100"/>
  </constraints>
</configuration>"""


@pytest.fixture(scope="module")
def cluster():
    """`web` and the promoted `db` run on n1. Without n1, `web` runs on n3 and n2 is promoted."""
    with running(3) as playground:
        for node, score in (("n1", "30"), ("n2", "20"), ("n3", "10")):
            agent = playground.layout.root(node).path("/usr/lib/ocf/resource.d/test/promotable")
            agent.write_text(PROMOTABLE_AGENT)
            agent.chmod(0o755)
            playground.run("n1", "crm_attribute", "--node", node, "--name", "master-db", "--update", score)
        playground.run("n1", "ha", "option", "set", "stonith-action=off")
        playground.load(CONFIGURATION)
        playground.settle()
        yield playground


@pytest.fixture(scope="module")
def trusted(cluster):
    """Make a certificate on each node, and return a file with all of them."""
    path = cluster.folder / "ha-nodes.pem"
    for node in cluster.layout.nodes:
        cluster.run(node, "ha", "web", "certificate")
    certificates = (cluster.layout.root(node).config_dir / "mgmtd/certificate.pem" for node in cluster.layout.nodes)
    path.write_text("".join(each.read_text() for each in certificates))
    return path


@pytest.fixture(scope="module")
def servers(cluster, trusted):
    with contextlib.ExitStack() as stack:
        yield {
            node: stack.enter_context(
                serving(cluster.folder / f"mgmtd-{node}.log", "--root", cluster.layout.root(node).prefix)
            )
            for node in cluster.layout.nodes
        }


@contextlib.contextmanager
def without_n1(cluster):
    cluster.order("off n1")
    try:
        yield
    finally:
        cluster.settle("n2", "n3")
        cluster.order("on n1")
        cluster.settle()


@contextlib.contextmanager
def started(log, *command, **options):
    with log.open("w") as output, subprocess.Popen(command, stdout=output, stderr=output, **options) as child:
        try:
            yield
        finally:
            child.kill()
            print(log.read_text())


def adapted(name, replacements):
    text = (KIT / name).read_text()
    for old, new in replacements.items():
        assert old in text, old
        text = text.replace(old, str(new))
    return text


def test_a_frozen_node_has_no_cluster_state_in_its_metrics(cluster, servers, trusted):
    with servers["n3"].client(verify=ssl.create_default_context(cafile=trusted)) as client:

        def scrape():
            return check(client.get("/metrics", headers={"Accept": "application/openmetrics-text"}).text)

        assert client.get("/metrics").headers["content-type"] == "text/plain; version=0.0.4; charset=utf-8"
        families = scrape()
        assert set(families) == set(check(cluster.run("n3", "ha", "metrics").stdout))
        assert value_of(families, "ha_cluster_state_current") == 1
        assert value_of(families, "ha_resource_instances_running", resource="db") == 3
        cluster.order("freeze n3")
        try:
            families = scrape()
        finally:
            cluster.settle("n1", "n2")
            cluster.order("off n3")
            cluster.order("on n3")
            cluster.settle()
    assert value_of(families, "ha_up", module="crmd") == value_of(families, "ha_up", module="cib") == 0
    assert value_of(families, "ha_cluster_state_current") == 0
    assert not [name for name in families if name.startswith(("ha_cluster_pacemaker", "ha_resource", "ha_node"))]


def test_metrics_can_need_a_token(cluster, short_path):
    (short_path / "etc/ha.d").mkdir(parents=True)
    (short_path / "etc/ha.d/mgmtd.cf").write_text("metrics_token yes\n")
    with serving(short_path / "mgmtd.log", "--root", short_path) as server, server.client() as client:
        assert client.get("/metrics").status_code == 401


# Prometheus ----------------------------------------------------------------------------------------------------------


@pytest.fixture
def prometheus(servers, trusted, tmp_path):
    """Yield a function that returns the data of a request to Prometheus' API, or None while it starts."""
    targets = {f"{node}:5560": f"127.0.0.1:{server.port}" for node, server in servers.items()}
    text = adapted("prometheus.yml", {"15s": "1s", "/etc/prometheus/ha-nodes.pem": trusted, **targets})
    (tmp_path / "prometheus.yml").write_text(text)
    shutil.copy(KIT / "rules.yml", tmp_path)
    with socket.create_server(("127.0.0.1", 0)) as free:
        address = f"127.0.0.1:{free.getsockname()[1]}"
    command = ("prometheus", "--config.file=prometheus.yml", "--storage.tsdb.path=data")
    with (
        started(tmp_path / "log", *command, f"--web.listen-address={address}", cwd=tmp_path),
        httpx.Client(base_url=f"http://{address}/api/v1", trust_env=False, timeout=30) as client,
    ):

        def ask(path, **parameters):
            try:
                response = client.get(path, params=parameters)
            except httpx.ConnectError:
                return None
            return None if response.status_code == 503 else response.raise_for_status().json()["data"]

        wait_for(lambda: ask("rules"), "Prometheus answers", 60)
        yield ask


@needs("prometheus")
def test_prometheus_scrapes_every_node_and_alerts_on_a_lost_one(cluster, prometheus):
    def query(text):
        return prometheus("query", query=text)["result"]

    def alerts():
        """Pending ones too: the tests of the rules cover their delays."""
        found = [alert["labels"] for alert in prometheus("alerts")["alerts"]]
        return {(labels["alertname"], labels.get("node") or labels.get("resource")) for labels in found}

    wait_for(lambda: len(query("ha_cluster_state_current == 1")) == 3, "all nodes are scraped", 60)
    wait_for(lambda: {name for name, _ in alerts()} <= {"HaNodeFenced"}, "a healthy cluster has no alert")
    with without_n1(cluster):
        expected = {("HaNodeFenced", "n1"), ("HaNodeLost", "n1")}
        wait_for(lambda: expected <= alerts(), f"Prometheus raises {expected}", 60)
        wait_for(lambda: query('ha_resource_instances_running{resource="db"} == 2'), "two instances are left")
        for title, text in panel_queries():
            text = text.replace("$cluster", "production")
            query(text)
            if not title.startswith(("Fail counts", "Worker restarts")):
                wait_for(lambda text=text: query(text), f"the panel {title} has data")
    health = {rule["name"]: rule["health"] for group in prometheus("rules")["groups"] for rule in group["rules"]}
    assert health == {rule["alert"]: "ok" for rule in rules()}


# HAProxy -------------------------------------------------------------------------------------------------------------


@contextlib.contextmanager
def backend(node):
    """Yield the port of a service that sends the node's name."""
    with socketserver.TCPServer(("127.0.0.1", 0), lambda link, *_: link.sendall(node.encode())) as server:
        threading.Thread(target=server.serve_forever, args=(0.05,)).start()
        try:
            yield server.server_address[1]
        finally:
            server.shutdown()


def reached(listener):
    """Return the nodes that six connections reach. HAProxy takes its healthy servers in turn."""
    found = set()
    for _ in range(6):
        with socket.create_connection(listener.getsockname(), timeout=20) as link:
            found.add(link.recv(16).decode())
    return found


@needs("haproxy")
def test_haproxy_follows_a_failover_and_a_promotion(cluster, servers, trusted, tmp_path):
    with contextlib.ExitStack() as stack:
        web, db = (stack.enter_context(socket.create_server(("127.0.0.1", 0))) for _ in range(2))
        replacements = {
            "bind :80": f"bind fd@{web.fileno()}",
            "bind :5432": f"bind fd@{db.fileno()}",
            "/etc/haproxy/ha-nodes.pem": trusted,
        }
        for number, (node, server) in enumerate(servers.items(), 1):
            local = f"127.0.0.1:{stack.enter_context(backend(node))} check port {server.port}"
            replacements |= {f"192.0.2.{number}:{port} check port 5560": local for port in (8080, 5432)}
        text = adapted("haproxy.cfg", replacements)
        assert "192.0.2." not in text
        (tmp_path / "haproxy.cfg").write_text(text)
        command = ("haproxy", "-db", "-n", "100", "-f", tmp_path / "haproxy.cfg")
        stack.enter_context(started(tmp_path / "log", *command, pass_fds=(web.fileno(), db.fileno())))

        wait_for(lambda: reached(web) == reached(db) == {"n1"}, "only n1 gets clients")
        with without_n1(cluster):
            wait_for(lambda: (reached(web), reached(db)) == ({"n3"}, {"n2"}), "clients reach the new nodes", 60)
        wait_for(lambda: reached(web) == reached(db) == {"n1"}, "clients return to n1", 60)
