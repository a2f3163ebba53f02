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
