# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha cluster start` and `ha cluster stop` exit with 0 only if they have had their effect."""

import re
import sys

import pytest

from tests.real.support.cluster import running

pytestmark = pytest.mark.heavy

INTERRUPTED_STOP = """
from ha.admin import stopping_all
from ha.root import Root
stopping_all.stop_all_resources(Root.choose(None), timeout_s=60)
"""


@pytest.fixture
def cluster():
    with running(3, "vm") as started:
        started.add_recorder("web")
        started.settle()
        yield started


def ha(cluster, line, code=0, node="n1"):
    done = cluster.run(node, "ha", *line.split(), check=False, timeout_s=120)
    assert done.returncode == code, done.stdout + done.stderr
    return done.stdout + done.stderr


def test_a_start_undoes_an_interrupted_stop_and_keeps_the_operators_standby(cluster):
    cluster.run("n1", "crm_standby", "--node", "n3", "--lifetime", "reboot", "--update", "on")
    cluster.run("n1", sys.executable, "-c", INTERRUPTED_STOP)
    assert cluster.where("web") == []
    ha(cluster, "cluster start --all")
    assert cluster.where("web") in (["n1"], ["n2"])
    query = ("crm_standby", "--query", "--quiet", "--node")
    assert [cluster.run("n1", *query, node).stdout.strip() for node in ("n1", "n2", "n3")] == ["off", "off", "on"]

    for node in ("n1", "n2"):
        cluster.run("n1", "crm_standby", "--node", node, "--update", "on")
    assert "web" in ha(cluster, "cluster start --all --timeout 3s", 1)


def test_a_start_waits_for_a_node_that_has_just_crashed_or_is_stopping(cluster):
    def is_joined(node):
        return cluster.run(node, "crmadmin", "--dc_lookup", "--timeout", "1s", check=False).returncode == 0

    dc = cluster.run("n1", "crmadmin", "--dc_lookup").stdout.split()[-1]
    node = max({"n2", "n3"} - {dc})
    cluster.order(f"off {node}")
    ha(cluster, "cluster start --all")
    assert is_joined(node)

    pid_file = cluster.layout.root(node).run_dir / "rmd.pid"
    former = pid_file.read_text()
    pid_file.write_text("")
    ha(cluster, "cluster stop --no-wait", node=node)
    ha(cluster, "cluster start", node=node)
    assert is_joined(node) and pid_file.read_text() not in ("", former)


def test_the_second_of_three_nodes_stops_only_with_force(cluster):
    ha(cluster, "cluster stop")
    cluster.settle("n2", "n3")
    (home,) = cluster.where("web")
    (second,) = {"n2", "n3"} - {home}
    plan = ha(cluster, "cluster stop --dry-run", node=second)
    assert "would be refused" in plan and re.search(rf"stop +web +{home}", plan) and "do nothing" not in plan
    for line in ("cluster stop", "cluster stop --no-wait", "cluster destroy --yes"):
        assert "quorum would end" in ha(cluster, line, 107, node=second)
    assert cluster.where("web") == [home]
    ha(cluster, "cluster stop --force", node=second)
    ha(cluster, "cluster stop", node=home)  # it has no quorum, so its service stops anyway
    assert cluster.where("web") == []
