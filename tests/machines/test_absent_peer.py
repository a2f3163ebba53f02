# SPDX-License-Identifier: GPL-2.0-or-later
"""One of two nodes and the quorum device return after a power cut, as in docs/howto/two-nodes.md."""

import json

from tests.lab.hosts import wait_until
from tests.lab.machines import images
from tests.machines import services
from tests.machines.cluster import TIMEOUT_S, booted

CONF = "/etc/corosync/corosync.conf"
DEVICE = "device {{\nmodel: net\nvotes: 1\nnet {{\nhost: {}\ntls: off\nalgorithm: ffsplit\n}}\n}}"


def start_with_device(cluster):
    """Make n1 and n2 a cluster that runs the services, and n3 its quorum device."""
    cluster.nodes.remove("n3")
    cluster.create("corosync")
    cluster["n3"].write("/etc/default/corosync-qnetd", 'COROSYNC_QNETD_OPTIONS="-s off"\n')
    cluster.run("n3", "systemctl restart corosync-qnetd")
    for name in cluster.nodes:
        device = DEVICE.format(cluster["n3"].address)
        cluster[name].write(CONF, cluster[name].read(CONF).replace("two_node: 1", device))
    cluster.start("corosync")
    cluster.run_on_all("systemctl enable corosync-qdevice && systemctl restart corosync-qdevice")
    cluster.add_services()


def cut_power_and_start_n1(cluster):
    for name in cluster.nodes:
        cluster[name].power_off()
    cluster["n1"].power_on()
    cluster["n1"].await_boot()


def problems_while_nothing_runs(cluster, name):
    """Return the problems, and assert that the status does not show the state from before the power cut."""
    done = cluster[name].run("ha status --check --output-as json", check=False)
    status = json.loads(done.stdout or "{}")
    assert done.returncode != 0
    if not any(each["code"] == "worker-down" and "crmd" in each["subjects"] for each in status.get("problems", ())):
        assert [each["id"] for each in status.get("resources", ()) if each["running"]] == []
    return " ".join(each["text"] for each in status.get("problems", ()))


def problems(cluster, name):
    status = cluster[name].run("ha status --output-as json", check=False).stdout
    return " ".join(f"{each['text']}; {each['remedy']}" for each in json.loads(status or "{}").get("problems", ()))


def test_the_node_waits_by_default_and_with_the_option_fences_its_peer_and_saves_its_configuration():
    image = images.with_product(images.quorum_device())
    with booted(image) as cluster:
        start_with_device(cluster)
        n2 = cluster["n2"]

        # n1 runs last, and has the device's vote after its boot. Neither proves that n2 is still down.
        with cluster.disturbing("n2", without=["n2"]):
            cluster.run("n2", "systemctl stop heartbeat")
        cut_power_and_start_n1(cluster)
        waiting = "waits for n2, which may have gone on"
        wait_until(lambda: waiting in problems_while_nothing_runs(cluster, "n1"), TIMEOUT_S, every=1, what="n1 waits")
        assert "go-on-without n2" in problems(cluster, "n1") and "fence-absent-peer=true" in problems(cluster, "n1")
        assert not cluster.hosts_of(services.CLONED)
        n2.power_on()
        cluster.settle()
        assert "the whole cluster went down; recovered after an outage of at most" in cluster.run("n1", "ha timeline")

        assert "ha option set fence-absent-peer=true" in cluster.run("n1", "ha config check")
        cluster.run("n1", "ha option set fence-absent-peer=true")
        with cluster.disturbing("n1", without=["n1"]):
            cluster.run("n1", "systemctl stop heartbeat")
        cluster.run("n2", "ha option set batch-limit=17")
        cut_power_and_start_n1(cluster)
        # The fence powers n2 on. It stays out of the cluster, so that n1 has to start the services alone.
        (n2.disk / "etc/systemd/system/multi-user.target.wants/heartbeat.service").unlink()
        cluster.to_be_fenced.append("n2")
        events = len(cluster.machines.events())
        wait_until(lambda: len(cluster.machines.events()) > events, TIMEOUT_S, what="n1 starts a service")
        assert cluster.switch.fenced == ["n2"]
        cluster.settle(without=["n2"])
        cluster.check_services(without=["n2"])

        n2.await_boot()
        with cluster.disturbing():
            cluster.run("n2", "systemctl start heartbeat")
        for name in cluster.nodes:
            assert "batch-limit" not in cluster.run(name, "cibadmin --query")
            assert "had a newer configuration" in problems(cluster, name)
            saved = problems(cluster, name).partition("saved in ")[2].partition(";")[0]
            cluster.run(name, f"grep -q batch-limit {saved} && rm {saved}")
            assert "newer configuration" not in problems(cluster, name)
