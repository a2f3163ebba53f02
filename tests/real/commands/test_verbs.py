# SPDX-License-Identifier: GPL-2.0-or-later
"""The verbs of `ha` on a running cluster: what they wait for, and how they fail."""

from collections.abc import Iterator

import pytest

from tests.real.support.cluster import TestCluster
from tests.real.support.forked_ha import running

pytestmark = pytest.mark.heavy  # `make test` moves resources in tests/real/failover


@pytest.fixture
def cluster() -> Iterator[TestCluster]:
    with running() as made:
        yield made


def ha(cluster, line, code=0):
    done = cluster.run("n1", "ha", *line.split(), check=False)
    assert done.returncode == code, done.stdout + done.stderr
    return done.stdout + done.stderr


def test_a_resource_moves_on_request_but_not_during_a_cluster_stop(cluster):
    cluster.add_recorder("web")
    ha(cluster, "resource move web N2")
    assert cluster.where("web") == ["n2"]
    assert "has no move or ban" in ha(cluster, "resource clear web")
    ha(cluster, "node standby n3")
    assert "n3: the node is in standby" in ha(cluster, "resource move web n3", 113)
    ha(cluster, "resource restart web")
    assert [each.action for each in cluster.events() if each.action in ("start", "stop")][-2:] == ["stop", "start"]

    (node,), before = cluster.where("web"), len(cluster.events())
    ha(cluster, "cluster stop --all")
    assert [(each.node, each.action) for each in cluster.events()[before:] if each.action in ("start", "stop")] == [
        (node, "stop")
    ]
    assert "not running" in cluster.run("n2", "rmd", "--status", check=False).stdout
    ha(cluster, "cluster start --all")
    assert len(cluster.where("web")) == 1


def test_repeated_fencing_failures_end_the_wait_and_report_the_cause(cluster):
    assert "n2 is a member" in ha(cluster, "fencing confirm n2", 107)
    ha(cluster, "fencing level n3 1 power-switch")
    assert "n3 is fenced (off) by power-switch" in ha(cluster, "fencing fence N3")
    assert "success" in ha(cluster, "fencing history n3")
    ha(cluster, "cluster start --all")

    ha(cluster, "resource set power-switch pcmk_host_list=n1 --force")
    ha(cluster, "fencing level n3 --delete")
    cluster.order("off n2")
    ha(cluster, "resource create web Dummy --no-wait")
    assert "the cluster cannot finish" in ha(cluster, "resource start web", 1)
    assert "web started on" in ha(cluster, "fencing confirm n2")


def test_all_nodes_stop_when_the_dc_leaves_first():
    """The next DC cancels the requests that the first has not carried out."""
    with running(4, "vm") as cluster:
        for _ in range(2):
            dc = cluster.run("n1", "crmadmin", "--dc_lookup").stdout.split()[-1]
            node = max(set(cluster.layout.nodes) - {dc})
            cluster.run(node, "ha", "cluster", "stop", "--all", "--timeout", "40s", timeout_s=120)
            assert all(cluster.run(each, "rmd", "--status", check=False).returncode for each in cluster.layout.nodes)
            ha(cluster, "cluster start --all")
