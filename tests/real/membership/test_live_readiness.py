# SPDX-License-Identifier: GPL-2.0-or-later
"""The status names another node's unusable tie-breaker, and the peers of a new node that receives nothing."""

import json
import shutil

import pytest

from ha.ccm.io.folder import MARK
from tests.real.support.cluster import running
from tests.real.support.waiting import wait_for

pytestmark = pytest.mark.heavy


def status(cluster, node):
    printed = cluster.run(node, "ha", "status", "--output-as", "json", check=False).stdout
    return json.loads(printed) if printed.startswith("{") else {}


def problems(cluster, node):
    return {each["id"]: each for each in status(cluster, node).get("problems", ())}


def test_the_status_names_a_peers_tie_breaker_and_a_new_nodes_peers():
    def prepare(root):
        (lease := root.path("/lease")).mkdir()
        root.ha_cf.write_text(f"{root.ha_cf.read_text()}tie_breaker lease {lease}\n")
        if root.node_name() == "n1":
            (lease / MARK).touch()

    with running(2, "vm", prepare) as cluster:
        unproven = "tie-breaker:n2,unproven"
        wait_for(lambda: "mounted?" in problems(cluster, "n1").get(unproven, {}).get("text", ""), "n1 names n2", 60)
        assert [problems(cluster, node)[unproven]["severity"] for node in ("n1", "n2")] == ["warning", "error"]
        assert "arbiter-differs" in problems(cluster, "n1")
        root = cluster.layout.root("n1")
        for node in ("n1", "n2"):
            cluster.order(f"off {node}")
        for folder in (root.cib_dir, root.state("ccm")):
            shutil.rmtree(folder)
        cluster.order("on n1")
        found = wait_for(lambda: problems(cluster, "n1"), "n1 has a status", 60)
        assert "no-fence-device" not in found
        (port,) = cluster.layout.uplinks["n1"].values()
        assert found["no-peer-reachable:n1"]["text"].endswith(f"nothing from n2; it sends to 127.0.0.1:{port}")
        assert [each["name"] for each in status(cluster, "n1")["nodes"]] == ["n1", "n2"]
