# SPDX-License-Identifier: GPL-2.0-or-later
"""The commands on three lab hosts with Debian's corosync and no ha.cf, before and after the loss of a node.

The node ids are not the hosts' numbers, and not in the order of the names.
"""

from __future__ import annotations

import contextlib
import json
import re
import sys
import tarfile
from pathlib import Path

import pytest
from lxml import etree

from ha.attrd.msg import NODE_CHECK
from ha.client.check.shared_result import NodeCheck
from ha.client.source.shared_records import decode
from tests.bench.corosync_stack import OursOnCorosync
from tests.bench.lab_stack import COMMANDS
from tests.lab.hosts import Lab
from tests.real.support.corosync_host import NEEDS_COROSYNC
from tests.real.support.waiting import wait_for

pytestmark = NEEDS_COROSYNC

CONF = "/etc/corosync/corosync.conf"


class Renumbered(OursOnCorosync):
    def install(self, host):
        super().install(host)
        text = re.sub(r"nodeid: (\d)", lambda match: f"nodeid: {40 - 10 * int(match[1])}", host.read(CONF))
        host.write(CONF, text)
        # logd and mgmtd need the interpreter as hacluster. The change stays on the host's own disk.
        host.run(["chmod", "o+x", *map(str, Path(sys.executable).resolve().parents)])


@contextlib.contextmanager
def running():
    with Lab(3) as lab:
        made = Renumbered(lab, fencing="yes", totem={"token": 2000}, crypto=True, ha_cf="no")
        made.start_all()
        made.wait_ready()
        made.configure()
        made.put_resource("web")
        location = '<rsc_location id="home" rsc="web" node="n3" score="1000"/>'
        lab["n1"].run(["cibadmin", "--create", "--scope", "constraints", "--xml-text", location])
        made.wait_idle()
        yield made


@pytest.fixture(scope="module")
def n1():
    """The first host of a healthy cluster, for the tests that change nothing."""
    with running() as stack:
        yield stack.lab["n1"]


def out(host, command):
    return host.run(command.split()).stdout.strip()


def refusal(host, command):
    done = host.run(command.split(), check=False)
    assert done.returncode, done.stdout
    return " ".join(done.stderr.split())


def document(host, command):
    return json.loads(out(host, f"{command} --output-as json"))


def problems(host):
    return " ".join(f"{each['text']} -> {each['remedy']}" for each in document(host, "ha status")["problems"])


def metrics(host):
    return dict(line.rsplit(" ", 1) for line in out(host, "ha metrics").splitlines() if not line.startswith("#"))


def test_status_and_check_of_a_healthy_cluster(n1):
    status = out(n1, "ha status --check")
    assert status.startswith("Cluster lab on corosync: 3 of 3 nodes online, with quorum") and "All is well" in status
    found = document(n1, "ha config check")
    assert found["errors"] == 0 and [each for each in found["problems"] if "one network only" in each["text"]]
    assert "web" in out(n1, "ha explain web")


def test_every_node_checks_itself_in_the_background(n1):
    def records():
        shown = n1.run(["attrd_updater", "--query", "--all", "--name", NODE_CHECK], check=False).stdout
        values = re.findall(r'value="([^"]+)"', shown)
        return len(values) == 3 and [decode(each, NodeCheck) for each in values]

    assert [each.findings for each in wait_for(records, "all nodes have shared their check", 120)] == [()] * 3


def test_pacemakers_tools_show_corosyncs_ids(n1):
    assert out(n1, "crm_node -l") == "30 n1 member\n20 n2 member\n10 n3 member"
    printed = [out(n1, f"crm_node {option}") for option in ("-i", "-n", "-N 10", "-p", "-q")]
    assert printed == ["30", "n1", "n3", "n1 n2 n3", "1"]
    assert n1.run(["crm_node", "-N", "1"], check=False).returncode == 68
    monitor = etree.fromstring(out(n1, "crm_mon --output-as=xml").encode())
    assert monitor.find("summary/stack").get("type") == "corosync"
    ids = {"n1": "30", "n2": "20", "n3": "10"}
    assert {node.get("name"): node.get("id") for node in monitor.iterfind("nodes/node")} == ids
    assert {each["name"]: str(each["node_id"]) for each in document(n1, "ha node list")["nodes"]} == ids
    assert "cluster node: n3 (10)" in out(n1, "crmadmin -N")
    assert out(n1, "stonith_admin -q --list 10") == "power"


def test_cl_status(n1):
    assert sorted(out(n1, "cl_status listnodes").split()) == ["n1", "n2", "n3"]
    asked = ("nodestatus n2", "nodetype n2", "nodeweight n2", "listhblinks n2", "hblinkstatus n2 0")
    assert [out(n1, f"cl_status {words}") for words in asked] == ["active", "normal", "1", "0", "up"]
    assert "unknown node" in refusal(n1, "cl_status nodestatus n9")
    assert "corosync-cmapctl" in refusal(n1, "cl_status hbparameter -p deadtime")


def test_the_node_list_is_changed_in_corosync(n1):
    for command in ("ha node add n4", "ha node delete n2", "ha node delete n2 --dry-run", "crm_node -R 20 --force"):
        assert "corosync-cfgtool -R" in refusal(n1, command)


def test_a_rehearsal_uses_corosyncs_timing(n1):
    (case,) = (each for each in document(n1, "ha rehearse")["cases"] if each["name"] == "lose n3")
    assert case["has_quorum"] and case["recovery"]["detection_ms"] == 2650 + 3180 + 1000


def test_a_report_has_corosync_conf_of_every_node(n1):
    out(n1, "ha report /tmp/r.tar.gz")
    with tarfile.open(n1.path("/tmp/r.tar.gz")) as archive:
        files = {each.name: archive.extractfile(each).read() for each in archive if each.isfile()}
    assert sum(name.endswith("/corosync.conf") for name in files) == 3
    assert not [name for name, data in files.items() if b"k" * 64 in data]


def test_the_web_server_follows_the_layer(n1):
    n1.spawn([str(COMMANDS / "python"), "-m", "ha.mgmtd"], log="/var/log/heartbeat/mgmtd.out")
    get = "import sys, urllib.request as r; print(r.urlopen('http://127.0.0.1:5560' + sys.argv[1]).read().decode())"
    wait_for(lambda: not n1.run([str(COMMANDS / "python"), "-c", get, "/health"], check=False).returncode, "n1 is well")
    assert "ha_cluster_corosync_member_votes" in n1.run([str(COMMANDS / "python"), "-c", get, "/metrics"]).stdout


def the_commands_report_a_lost_node(stack, n1):
    assert metrics(n1)['ha_cluster_corosync_quorum_votes{type="total_votes"}'] == "3"
    stack.lab["n3"].power_off()
    wait_for(lambda: "n3 is offline; last fenced" in problems(n1), "n3 is fenced", 60)
    wait_for(lambda: stack.where_is("web"), "web is recovered", 60)
    stack.wait_idle()
    assert out(n1, "crm_node -l").endswith("10 n3 lost") and out(n1, "crm_node -p") == "n1 n2"
    assert "last fenced at" in out(n1, "stonith_admin --last 10 --as-node-id")
    assert "declared n3 dead" in out(n1, "ha membership why n3")
    timeline = out(n1, "ha timeline --last")
    assert "n3" in timeline and "fenced" in timeline and "recovered" in timeline
    found = metrics(n1)
    assert found['ha_cluster_corosync_quorum_votes{type="total_votes"}'] == "2"
    assert found["ha_cluster_corosync_quorate"] == "1" and found["ha_cluster_corosync_ring_errors"] == "0"


def status_names_a_node_where_only_corosync_runs(stack, n1):
    n2 = stack.lab["n2"]
    out(n2, "ha cluster stop --force")
    wait_for(lambda: "the cluster manager does not run on n2" in problems(n1), "status misses n2's manager")
    found = metrics(n1)
    assert (found["ha_cluster_corosync_quorate"], found["ha_membership_quorate"]) == ("1", "0")
    out(n2, "ha cluster start")
    assert document(n1, "ha status")["quorum"]


def a_node_that_corosync_no_longer_lists_is_removed_by_its_id(stack, n1):
    before = n1.read(CONF)
    for host in stack.lab.on():
        host.write(CONF, re.sub(r"node \{\n name: n3\n[^}]*\}\n", "", before))
    assert "another node list" in out(n1, "ha config check")
    out(n1, "corosync-cfgtool -R")
    wait_for(lambda: "n3" not in out(n1, "ha node list"), "n3 leaves the node list")
    stack.wait_ready()
    out(n1, "crm_node -R 10 --force")
    wait_for(lambda: "n3" not in out(n1, "crmadmin -N"), "n3 leaves the CIB")


def the_steps_for_forcing_quorum_work(stack, n1):
    stack.lab["n2"].power_off()
    wait_for(lambda: "corosync has 1 of 2 votes and needs 2" in problems(n1), "status counts the votes")
    assert "corosync-quorumtool -e 1, then: ha membership go-on-without n2" in problems(n1)
    assert "corosync-quorumtool -e 1" in refusal(n1, "ha membership go-on-without n2")
    out(n1, "corosync-quorumtool -e 1")
    wait_for(lambda: "corosync has quorum" in problems(n1), "corosync has quorum")
    assert "going on without n2" in out(n1, "ha membership go-on-without n2")
    wait_for(lambda: document(n1, "ha status")["quorum"], "n1 has quorum")


def status_reports_a_stopped_corosync(stack, n1):
    stack.stop_corosync(n1)
    wait_for(lambda: "systemctl start corosync" in problems(n1), "status misses corosync")
    assert not document(n1, "ha status")["quorum"]
    assert metrics(n1)['ha_up{module="corosync"}'] == "0"


def test_the_commands_while_a_cluster_loses_one_node_after_another():
    with running() as stack:
        n1 = stack.lab["n1"]
        the_commands_report_a_lost_node(stack, n1)
        status_names_a_node_where_only_corosync_runs(stack, n1)
        a_node_that_corosync_no_longer_lists_is_removed_by_its_id(stack, n1)
        the_steps_for_forcing_quorum_work(stack, n1)
        status_reports_a_stopped_corosync(stack, n1)
