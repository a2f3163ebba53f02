# SPDX-License-Identifier: GPL-2.0-or-later
"""The GET routes and the event stream, and that mgmtd cannot harm the cluster."""

import contextlib
import json
import signal
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from ha.client.source import shared_records
from ha.client.source.member_reports import MemberReport
from ha.client.status.reading import read_pulse
from ha.client.tokens import create_token
from ha.mgmtd.views import node_details
from ha.mgmtd.views.log_search import Filter, search_logs
from tests.real.support.cluster import running
from tests.real.support.mgmtd_server import serving
from tests.real.support.waiting import wait_for

PASSWORD = "hunter2-of-the-test"
CONFIGURATION = f"""<configuration><resources>
  <primitive id="vip" class="ocf" provider="heartbeat" type="Dummy" description="log in with {PASSWORD}"/>
  <primitive id="site" class="ocf" provider="heartbeat" type="Dummy">
    <meta_attributes id="m"><nvpair id="m-p" name="password" value="{PASSWORD}"/></meta_attributes></primitive>
</resources><constraints><rsc_order id="o" first="vip" then="site"/></constraints></configuration>"""


@pytest.fixture(scope="module")
def token(cluster):
    cluster.load(CONFIGURATION)
    secret = create_token(cluster.layout.root("n1"), "reader", "viewer")
    cluster.settle()
    return secret


@pytest.fixture
def client(mgmtd, token):
    with mgmtd.client(token) as opened:
        yield opened


@contextlib.contextmanager
def events(client, last_id=None):
    """Yield an iterator of (name, data, id), which ends after 15 keepalives."""

    def parsed(lines):
        fields, keepalives = {}, 0
        for line in lines:
            if line:
                name, _, fields[name] = line.partition(": ")
                continue
            yield fields["event"], json.loads(fields["data"]), fields.get("id")
            keepalives += fields["event"] == "keepalive"
            assert keepalives < 15, "the awaited event did not come"
            fields = {}

    with client.stream("GET", "/v1/events", headers={"Last-Event-ID": last_id} if last_id else {}) as answer:
        assert answer.headers["content-type"].startswith("text/event-stream")
        yield parsed(answer.iter_lines())


def set_role(cluster, role):
    cluster.run("n2", "crm_resource", "-r", "site", "--meta", "-p", "target-role", "-v", role)
    cluster.settle()


def state_of_site(status):
    return next(each["state"] for each in status["resources"] if each["id"] == "site")


def test_the_status_is_that_of_the_command_with_secrets_masked(cluster, client):
    def is_equal():
        printed = cluster.run("n1", "ha", "status", "--output-as", "json").stdout
        assert PASSWORD in printed
        return client.get("/v1/status").json() == json.loads(printed.replace(PASSWORD, "******"))

    wait_for(is_equal, "the status is that of the command")


def test_the_reports_have_their_content_and_no_secret(client):
    paths = ("links", "resources/vip/explain", "resources/vip/dependencies", "fencing", "timeline")
    answers = [client.get(f"/v1/{path}") for path in paths]
    links, explained, graph, fencing, timeline = (answer.json() for answer in answers)
    assert {peer["node"]: peer["links"] for peer in links["peers"]}["n2"] == {"lo": True}
    assert (explained["description"], len(explained["nodes"])) == ("log in with ******", 3)
    assert graph["edges"] == [{"from": "site", "to": "vip", "kind": "order", "constraint": "o", "score": "Mandatory"}]
    assert (fencing["nodes"][0]["levels"], fencing["history"]) == ([["power-switch"]], [])
    assert len(timeline["logs"]) >= 3
    assert not [answer.url for answer in answers if PASSWORD in answer.text]


@pytest.mark.parametrize(
    ("method", "path", "status", "code", "cause"),
    [
        ("GET", "/v1/resources/stie/explain", 404, "not-found", "did you mean 'site'?"),
        ("GET", "/v1/resources/stie/dependencies", 404, "not-found", "did you mean 'site'?"),
        ("GET", "/v1/nothing", 404, "not-found", "no such route"),
        ("GET", "/console/..%2fapp.py", 404, "not-found", "no such route"),
        ("DELETE", "/v1/status", 405, "method-not-allowed", "does not accept the method"),
        ("GET", "/v1/timeline?since_s=-1", 400, "invalid", "since_s"),
    ],
)
def test_errors_are_json_with_a_cause(client, method, path, status, code, cause):
    answer = client.request(method, path)
    assert (answer.status_code, answer.json()["error"]) == (status, code)
    assert cause in answer.json()["cause"]


def test_a_stream_follows_changes_and_resumes(cluster, client):
    with events(client, "from-another-process-7") as stream:
        name, status, _ = next(stream)
        assert (name, state_of_site(status)) == ("status", "started")
        set_role(cluster, "Stopped")
        last_id = next(id for name, data, id in stream if name == "status" and state_of_site(data) == "stopped")
    set_role(cluster, "Started")
    with events(client, last_id) as stream:
        lasting = (event for event in stream if event[1].get("state") != "starting")  # shown if it takes 500 ms
        (name, change, _), (following, status, _) = next(lasting), next(lasting)
    assert (name, change["subject"], change["state"]) == ("change", "site", "started")
    assert (following, state_of_site(status)) == ("status", "started")


def test_the_pulse_changes_with_the_record_of_a_background_check(cluster, token):
    root = cluster.layout.root("n1")
    before = read_pulse(root)
    shared_records.store(root, "#test", "result", "new", 10_000)
    assert read_pulse(root) != before


def test_a_flood_is_not_passed_on_to_the_workers(cluster, client):
    def wakeups():
        lines = [Path(f"/proc/{pid}/status").read_text().split("\n") for pid in workers]
        return sum(int(line.split()[1]) for status in lines for line in status if line.startswith("voluntary_ctxt"))

    workers, count = [cluster.pid_of("n1", "lrmd")], 300
    before = wakeups()
    with ThreadPoolExecutor(16) as pool:
        statuses = list(pool.map(client.get, ["/health"] * count))
    assert 200 in {answer.status_code for answer in statuses}
    assert wakeups() - before < count, "a probe for each request would wake lrmd three times"


def test_a_frozen_or_killed_mgmtd_does_nothing_to_the_cluster(cluster, token):
    workers = cluster.workers("n1")
    with serving(cluster.folder / "victim.log", "--root", cluster.folder / "p/n1") as victim:
        with victim.client(token) as client, events(client) as stream:
            next(stream)
            client.get("/health")
            victim.process.send_signal(signal.SIGSTOP)
            set_role(cluster, "Stopped")
            assert "NOT running" in cluster.run("n1", "crm_resource", "-r", "site", "--locate").stderr
        victim.process.kill()
        set_role(cluster, "Started")
    assert cluster.workers("n1") == workers


def test_the_serving_node_shows_its_workers_and_links_without_its_crmd(cluster, monkeypatch):
    monkeypatch.setattr(node_details, "member_reports", lambda *_, **__: {"n1": MemberReport("n1", gap="crmd silent")})
    found = node_details.node_details(cluster.layout.root("n1"), "n1")
    assert [each.name for each in found.workers if each.is_down] == ["crmd"]
    assert [each.node for each in found.links.peers] == ["n2", "n3"]


@pytest.mark.parametrize(("node", "expected"), [("", {"n1", "n2", "n3"}), ("N3", {"n3"}), ("n1", {"n1"})])
def test_outside_a_playground_the_members_send_their_logs(cluster, node, expected):
    found = search_logs([cluster.layout.root("n1")], Filter(node=node, module="lrmd"), ())
    assert ({line.node for line in found.lines}, found.gaps) == (expected, [])


def test_a_port_in_use_is_one_sentence(cluster, mgmtd):
    options = ["--root", cluster.folder / "p/n1", "--listen", f"127.0.0.1:{mgmtd.port}"]
    command = [sys.executable, "-m", "ha.mgmtd", *options]
    result = subprocess.run(command, capture_output=True, text=True, check=False, timeout=60)
    assert (result.returncode, result.stderr.count("\n")) == (69, 1)
    assert "the port is in use" in result.stderr


@pytest.mark.heavy
def test_a_stream_reports_that_its_node_is_gone_and_ends_with_mgmtd():
    with running(1) as alone, serving(alone.folder / "n1.log", "--root", alone.folder / "p/n1") as server:
        token = create_token(alone.layout.root("n1"), "reader", "viewer")
        with server.client(token) as client, events(client) as stream:
            assert next(stream)[0] == "status"
            alone.order("off n1")
            assert next(data for name, data, _ in stream if name == "unavailable")["error"] == "unavailable"
            assert client.get("/v1/status").status_code == 503
            server.process.terminate()
            assert "status" not in [name for name, _, _ in stream]
        assert server.process.wait(20) == 0
        assert "Traceback" not in server.log.read_text()
