# SPDX-License-Identifier: GPL-2.0-or-later
"""What `journalctl -u heartbeat` shows with the default settings, and the evidence of a failed stop."""

import json
from collections import Counter

import pytest

from tests.lab.hosts import wait_until
from tests.machines.cluster import TIMEOUT_S, booted, image_for

WARNING, NOTICE = 4, 5
CHATTY_AGENT = """#!/bin/sh
. "$OCF_ROOT/lib/heartbeat/ocf-shellfuncs"
ocf_log info "chatty: $1"
echo "$1" >>/run/chatty
exec "$OCF_ROOT/resource.d/heartbeat/Dummy" "$1"
"""


def journal(cluster, name, after=0):
    lines = cluster[name].run(f"{cluster.witness.journalctl} --unit heartbeat --output json").stdout.splitlines()
    return [json.loads(line) for line in lines[after:]]


def await_event(cluster, node, name, priority, *words):
    """Wait for a line that has the event's name as a field and in its message, and all the words."""

    def matches(entry):
        is_event = (entry.get("HA_EVENT"), int(entry["PRIORITY"])) == (name, priority)
        return is_event and all(word in entry["MESSAGE"] for word in (f"[{name}]", *words))

    wait_until(
        lambda: any(map(matches, journal(cluster, node))), TIMEOUT_S, every=0.5, what=f"{node} logs {name} {words}"
    )


def await_monitors(machine):
    """Wait until the chatty agent has run six more monitors."""
    machine.run("rm /run/chatty")
    wait_until(lambda: machine.run("cat /run/chatty", check=False).stdout.count("monitor") > 5, TIMEOUT_S, every=0.5)


@pytest.mark.cluster(nodes=2)
def test_the_journal_has_the_clusters_events_and_nothing_from_an_idle_node(shared):
    with shared as cluster:
        for machine in cluster.machines:
            machine.write("/usr/lib/ocf/resource.d/lab/chatty", CHATTY_AGENT)
            machine.run("chmod +x /usr/lib/ocf/resource.d/lab/chatty")
        cluster.run("n1", "ha resource create chatty ocf:lab:chatty --monitor 500ms")
        cluster.settle()
        host = next(each for each in cluster.machines if "start" in each.run("cat /run/chatty").stdout)
        await_monitors(host)  # Meanwhile, the lines about the start reach the journals.
        before = {node: len(journal(cluster, node)) for node in cluster.nodes}
        await_monitors(host)
        assert [journal(cluster, node, count) for node, count in before.items()] == [[], []]

        old = cluster.group_node()
        (new,) = set(cluster.nodes) - {old}
        with cluster.disturbing(old):
            cluster.run(old, f"ha resource move store {new}")
        await_event(cluster, old, "operation-finished", NOTICE, "stop", "shop")
        await_event(cluster, new, "operation-finished", NOTICE, "start", "shop")

        with cluster.disturbing(new):
            cluster.run(new, "pkill -KILL -f '^ha-attrd'; systemctl kill --signal KILL shop")
            await_event(cluster, new, "operation-finished", NOTICE, "monitor", "shop", "rc 7")
        (failed,) = [entry for entry in journal(cluster, new) if "[worker-failed]" in entry["MESSAGE"]]
        assert int(failed["PRIORITY"]) == WARNING

        with cluster.disturbing(old):
            cluster.cut_power(old)
        await_event(cluster, new, "node-dead", WARNING, old)
        await_event(cluster, new, "node-fenced", NOTICE, old)
        lines = Counter(entry["MESSAGE"] for entry in journal(cluster, new) if entry.get("HA_EVENT") == "node-dead")
        assert set(lines.values()) == {1}
        assert not [entry for entry in journal(cluster, new) if "toolsd" in entry["MESSAGE"]]


STUBBORN_UNIT = "[Unit]\nRefuseManualStop=yes\n[Service]\nExecStart=sleep infinity\n"
STUBBORN = """
options: {stonith-enabled: false}
resources:
  stubborn: {agent: "systemd:stubborn"}
"""


def test_a_failed_stop_of_a_unit_leaves_evidence_and_a_new_cluster_forgets_the_old_one():
    """systemd refuses to stop the unit. The new cluster's views are numbered from 1 again."""
    with booted(image_for("heartbeat"), count=1) as cluster:
        cluster["n1"].write("/etc/systemd/system/stubborn.service", STUBBORN_UNIT)
        cluster["n1"].write("/root/cluster.yaml", STUBBORN)
        cluster.create("heartbeat")
        for verb in ("start", "restart"):
            cluster.run("n1", f"systemctl {verb} heartbeat")
            cluster.await_nodes(["n1"])
        cluster.run("n1", "ha apply cluster.yaml")
        with cluster.disturbing("n1"):
            cluster.run("n1", "! ha resource stop stubborn")
            evidence = cluster.run("n1", "cat /var/lib/heartbeat/evidence/stop-stubborn-*")
            assert "stop of stubborn failed" in evidence
            assert ": sleep infinity" in evidence
            await_event(cluster, "n1", "operation-finished", WARNING, "stop", "stubborn")
            cluster.run("n1", "sed -i /Refuse/d /etc/systemd/system/stubborn.service && systemctl daemon-reload")
            cluster.run("n1", "ha resource cleanup stubborn")

        cluster.run("n1", "systemctl stop heartbeat && rm -r /etc/ha.d/ha.cf /etc/ha.d/authkeys /var/lib/heartbeat")
        cluster.create("heartbeat")
        cluster.run("n1", "systemctl start heartbeat")
        cluster.await_nodes(["n1"])
        assert "stubborn" not in cluster.run("n1", "cibadmin --query")
        cluster.run("n1", "ha apply cluster.yaml && systemctl is-active stubborn")
