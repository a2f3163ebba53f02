# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha playground up --web`: one session follows the cluster through the loss of each node that it reads from."""

import json
import subprocess
import sys

import httpx
import pytest

from ha.playground import cluster, layout
from tests.real.support.cluster import folder_for_nodes

pytestmark = pytest.mark.heavy


def playground(folder, *arguments):
    command = [sys.executable, "-m", "ha.cli.ha", "playground", *arguments, "--dir", str(folder)]
    return subprocess.run(command, stdout=subprocess.PIPE, text=True, check=True, timeout=180).stdout


def await_loss(lines, name):
    """Read the event stream until a status with quorum shows the node as gone."""
    event = ""
    for _, line in zip(range(400), lines, strict=False):
        if line.startswith("event:"):
            event = line.split()[1]
        elif line.startswith("data:") and event == "status":
            status = json.loads(line.removeprefix("data:"))
            if status["quorum"] and {"name": name, "state": "offline"}.items() <= node_of(status, name).items():
                return
    pytest.fail(f"the stream did not report the loss of {name}")


def node_of(answer, name):
    return next(node for node in answer["nodes"] if node["name"] == name)


def test_session_and_stream_outlive_the_nodes_and_end_with_the_playground():
    with folder_for_nodes() as folder:
        link = playground(folder / "p", "up", "--web").split()[-1]
        assert playground(folder / "p", "web") == f"{link}\n"
        place, (url, token) = layout.load(folder / "p"), link.split("#token=")
        with httpx.Client(base_url=url, trust_env=False, timeout=60) as browser:
            session = browser.post("/v1/session", json={"token": token}).json()
            assert (session["role"], session["playground"]) == ("admin", True)
            browser.headers["X-CSRF-Token"] = session["csrf"]
            assert browser.post("/v1/playground/nodes/n9/freeze").status_code == 404
            assert browser.post("/v1/playground/partition", json={"nodes": place.nodes}).status_code == 400
            with browser.stream("GET", "/v1/events") as stream:
                lines = stream.iter_lines()
                for fault in ("power-off", "freeze", "partition"):
                    victim = browser.get("/v1/playground").json()["reading_from"]
                    if fault == "partition":
                        answer = browser.post("/v1/playground/partition", json={"nodes": [victim]}).json()
                        assert node_of(answer, victim)["partitioned"]
                    else:
                        answer = browser.post(f"/v1/playground/nodes/{victim}/{fault}").json()
                        assert node_of(answer, victim)["power"] != "on"
                    assert answer["reading_from"] != victim
                    assert browser.get("/v1/status").status_code == 200
                    await_loss(lines, victim)
                    assert not any(node["cut_from"] for node in browser.post("/v1/playground/heal").json()["nodes"])
                    browser.post(f"/v1/playground/nodes/{victim}/power-on").raise_for_status()
                    cluster.await_cluster(place, place.nodes)
            playground(folder / "p", "down")
            with pytest.raises(httpx.TransportError):
                browser.get("/health")
