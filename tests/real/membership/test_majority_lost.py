# SPDX-License-Identifier: GPL-2.0-or-later
"""An operator forces quorum after two of three nodes are lost, and a lost node later joins as a new one."""

from __future__ import annotations

import pytest

from tests.real.support import forked_ha
from tests.real.support.cluster import TestCluster
from tests.real.support.waiting import wait_for

pytestmark = pytest.mark.heavy

PATIENCE_S = 60

WITHOUT_FENCING = """\
<configuration>
  <crm_config><cluster_property_set id="cib-bootstrap-options">
    <nvpair id="cib-bootstrap-options-stonith-enabled" name="stonith-enabled" value="false"/>
  </cluster_property_set></crm_config>
  <resources>{}</resources>
</configuration>
"""


def members(c: TestCluster, node: str) -> str:
    lines = c.run(node, "ha", "node", "list", check=False).stdout.splitlines()[:-1]
    return " ".join(line.split()[0] for line in lines if line.endswith("member"))


def log_of(c: TestCluster, node: str) -> str:
    return (c.layout.root(node).log_dir / "ha-log").read_text()


def test_the_services_restart_on_the_surviving_node() -> None:
    with forked_ha.running(3) as c:
        c.add_recorder("web")
        c.settle()
        for lost in ("n2", "n3"):
            c.order(f"off {lost}")
        way_out = "ha membership go-on-without n2 n3"
        wait_for(lambda: way_out in c.run("n1", "ha", "status").stdout, "ha status tells what to do", PATIENCE_S)
        wait_for(lambda: c.where("web") == [], "without quorum nothing runs", PATIENCE_S)

        refused = c.run("n1", "ha", "membership", "go-on-without", "n2", check=False)
        assert refused.returncode == 1
        assert "also missing: n3" in refused.stderr
        said = c.run("n1", *way_out.split()).stdout
        assert "n1: going on without n2, n3, with quorum" in said
        assert c.run("n1", *way_out.split()).stdout == said, "it may be repeated"
        wait_for(lambda: c.where("web") == ["n1"], "the service runs again", PATIENCE_S)
        assert "n2" not in c.run("n1", "cibadmin", "-Q", "-o", "nodes").stdout

        c.order("on n2")
        wait_for(lambda: "n2 is deleted" in log_of(c, "n2"), "n2 hears what became of it", PATIENCE_S)
        assert members(c, "n1") == "n1"
        assert c.run("n1", "ha", "node", "add", "n2").returncode == 0
        wait_for(lambda: members(c, "n1") == members(c, "n2") == "n1 n2", "n2 is a member", PATIENCE_S)
        c.settle("n1", "n2")
        assert len(c.where("web")) == 1


def test_one_of_two_nodes_continues_and_the_other_rejoins() -> None:
    """Fencing is disabled, because a fence device would power the lost node on."""
    with forked_ha.running(2) as c:
        c.load(WITHOUT_FENCING.format(c.recorder("web")))
        c.settle()
        for node in ("n1", "n2"):
            c.order(f"off {node}")
        c.order("on n1")
        way_out = "ha membership go-on-without n2"
        wait_for(lambda: way_out in c.run("n1", "ha", "status", check=False).stdout, "n1 waits", PATIENCE_S)
        assert c.where("web") == []
        assert "n1: going on without n2, with quorum" in c.run("n1", *way_out.split()).stdout
        wait_for(lambda: c.where("web") == ["n1"], "the service runs again", PATIENCE_S)
        c.order("on n2")
        wait_for(lambda: members(c, "n1") == members(c, "n2") == "n1 n2", "n2 is a member", PATIENCE_S)
