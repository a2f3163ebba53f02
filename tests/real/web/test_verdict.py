# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha status`, its check, the API and the metrics give one verdict on a running cluster."""

import json
import re

import pytest

from ha.client.tokens import create_token
from tests.real.support.waiting import wait_for

pytestmark = pytest.mark.heavy


@pytest.fixture(scope="module")
def verdicts(cluster, mgmtd):
    """Provide a function that returns the set of verdicts from the command, the API and the metrics."""
    token = create_token(cluster.layout.root("n1"), "judge", "viewer")
    cluster.add_recorder("app")
    cluster.settle()

    def read():
        checked = cluster.run("n1", "ha", "status", "--check", "--output-as", "json", check=False)
        printed = json.loads(checked.stdout)["verdict"]
        assert checked.returncode == (printed == "error")
        with mgmtd.client(token) as client:
            served = client.get("/v1/status").json().get("verdict")
            scraped = re.findall(r'(?m)^ha_cluster_verdict\{verdict="(\w+)"\} 1$', client.get("/metrics").text)
        return {printed, served, *(scraped or [None])}

    wait_for(lambda: read() == {"well"}, "all is well")
    return read


def text(cluster):
    return " ".join(cluster.run("n1", "ha", "status").stdout.split())


def test_a_worker_that_is_down_on_another_node_is_an_error(cluster, verdicts):
    control = ("supervisorctl", "-c", str(cluster.layout.root("n2").run_dir / "supervisorctl.conf"))
    cluster.run("n2", *control, "stop", "toolsd")
    wait_for(lambda: verdicts() == {"error"}, "the stopped worker is seen", 15)
    assert "the worker toolsd on n2 is stopped" in text(cluster)
    cluster.run("n2", *control, "start", "toolsd")
    wait_for(lambda: verdicts() == {"well"}, "the worker is back", 15)


def test_a_node_that_no_device_covers_is_an_error(cluster, verdicts):
    hosts = ("crm_resource", "-r", "power-switch", "-p", "pcmk_host_list", "-v")
    cluster.run("n1", *hosts, "n1 n2")
    wait_for(lambda: verdicts() == {"error"}, "the node is missed")
    assert "n3 cannot be fenced: no fence device covers it" in text(cluster)
    cluster.run("n1", *hosts, "n1 n2 n3")
    wait_for(lambda: verdicts() == {"well"}, "every node is covered")


def test_a_warning_accepted_through_the_api_counts_on_no_node_even_after_a_restart(cluster, mgmtd, verdicts):
    def strict(node):
        done = cluster.run(node, "ha", "status", "--check", "--strict", "--output-as", "json", check=False)
        return done.returncode, [
            (each["id"], each["user"]) for each in json.loads(done.stdout or "{}").get("accepted", ())
        ]

    cluster.run("n1", "ha", "node", "standby", "n3")
    assert strict("n1") == (1, [])
    with mgmtd.client(create_token(cluster.layout.root("n1"), "ann", "operator")) as client:
        wait_for(lambda: client.get("/v1/status").is_success, "mgmtd knows the token")
        answer = client.post("/v1/problems/node-standby:n3/accept", json={"for": "1h"}).json()
        assert (answer["outcome"], answer["steps"]) == ("done", [])
        wait_for(lambda: verdicts() == {"well"}, "the warning does not count")
        wait_for(lambda: "\nha_cluster_ready 1\n" in client.get("/metrics").text, "the cluster is ready")
    for order in ("off n3", "off n1", "off n2", "on n3", "on n2", "on n1"):
        cluster.order(order)
    cluster.settle()
    wait_for(lambda: strict("n2") == (0, [("node-standby:n3", "token ann")]), "the acceptance has lasted")
    cluster.run("n2", "ha", "problem", "reopen", "node-standby:n3")
    assert strict("n2") == (1, [])
    cluster.run("n2", "ha", "node", "online", "n3")
