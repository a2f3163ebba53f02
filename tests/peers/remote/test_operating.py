# SPDX-License-Identifier: GPL-2.0-or-later
"""docs/howto/remote-nodes.md, followed on lab hosts, and the same with pcs."""

import json
import shutil

import pytest

from tests.bench.lab_stack import COMMANDS
from tests.lab import remoted
from tests.real.support import remote_lab
from tests.real.support.false_alarms import assert_no_false_alarm


@pytest.fixture
def cluster():
    with remote_lab.running(hosts=2, remotes=1) as cluster, cluster.logs_on_failure():
        yield cluster


def ha(cluster, line, code=0):
    done = cluster.run(f"ha {line}", check=False, timeout=2 * remote_lab.TIMEOUT_S)
    assert done.returncode == code, done.stdout + done.stderr
    return done.stdout + done.stderr


def r1_in_status(cluster):
    return next(node for node in json.loads(ha(cluster, "status --output-as json"))["nodes"] if node["name"] == "r1")


def add_with_a_new_key(cluster):
    first, second, r1 = (cluster.lab[name] for name in ("n1", "n2", "r1"))
    add = f"node add --remote r1 --address {r1.address} --monitor 2s --reconnect-interval 60s"
    first.run(["rm", remoted.KEY_FILE])
    assert "Created the key" in ha(cluster, add, 69)
    assert "the key (authkey) differs" in ha(cluster, add, 69)
    remoted.stop(r1)
    for host in (second, r1):
        remoted.install_key(host, first.path(remoted.KEY_FILE).read_bytes())
    assert "pacemaker-remoted is not running" in ha(cluster, add, 69)
    remoted.start(r1)
    assert "r1 started on" in ha(cluster, add)


def test_a_remote_node_from_its_first_key_to_its_deletion(cluster):
    add_with_a_new_key(cluster)
    ha(cluster, "resource create app Dummy")
    ha(cluster, "constraint location app r1 --score 500")
    assert r1_in_status(cluster)["resources"] == ["app"]
    assert_no_false_alarm(cluster.lab["n1"])
    other = "n2" if r1_in_status(cluster)["connection_host"] == "n1" else "n1"
    assert "app" not in ha(cluster, f"resource move r1 {other}")
    assert r1_in_status(cluster)["connection_host"] == other
    assert "app moved from r1" in ha(cluster, "node standby r1")
    ha(cluster, "node online r1")
    assert "r1 is connected" in ha(cluster, "fencing confirm r1", 107)

    assert "r1 is fenced" in ha(cluster, "fencing fence r1 --no-wait")
    cluster.wait(lambda: cluster.location("app") in ("n1", "n2"), "app is recovered")
    assert r1_in_status(cluster)["lost"]
    cluster.repair()

    assert "still names r1" in ha(cluster, "node delete r1")
    assert cluster.location("app") in ("n1", "n2")
    cluster.settle()  # the DC answers before the removal of the history is committed
    assert not cluster.run("cibadmin --query --xpath \"//node_state[@uname='r1']\"", check=False).stdout


@pytest.mark.skipif(shutil.which("pcs", path="/usr/sbin:/usr/bin") is None, reason="needs pcs")
def test_pcs_adds_and_removes_a_remote_node(cluster):
    tools = ("cibadmin", "crm_attribute", "crm_diff", "crm_mon", "crm_node", "crm_resource", "crm_simulate")
    cluster.run("".join(f"ln -sf {COMMANDS / tool} /usr/sbin/{tool};" for tool in tools))
    address = cluster.lab["r1"].address
    # No pcsd runs, so pcs skips copying the key and starting the daemon. It still wants to know a cluster node.
    known = {name: {"token": "t", "dest_list": [{"addr": "127.0.0.1", "port": 2224}]} for name in ("n1", "r1")}
    first = cluster.lab["n1"]
    first.write("/var/lib/pcsd/known-hosts", json.dumps({"format_version": 1, "data_version": 1, "known_hosts": known}))
    first.write("/etc/corosync/corosync.conf", "nodelist {\nnode {\nname: n1\nnodeid: 1\nring0_addr: 127.0.0.1\n}\n}\n")
    cluster.run(f"pcs cluster node add-remote r1 {address} --skip-offline --wait=90", timeout=180)
    assert "r1" in cluster.online()
    cluster.run("pcs cluster node remove-remote r1 --skip-offline", timeout=180)
    cluster.settle()
    assert 'uname="r1"' not in cluster.run("cibadmin --query").stdout
