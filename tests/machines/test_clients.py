# SPDX-License-Identifier: GPL-2.0-or-later
"""A cluster's life through the pcs 0.12 and the crmsh 5 of Debian 13, on both cluster layers.

In the two long tests, each client configures one cluster and fences a node of it, and both clients operate both.
"""

from dataclasses import dataclass

from tests.lab.machines import images
from tests.machines import services
from tests.machines.cluster import TOKEN_ROUNDS, booted
from tests.machines.pacemaker import START_PCSD

DEVICE = " ".join(f"{name}='{value}'" for name, value in services.DEVICE.items())
KICK = """import ctypes, glob
library = ctypes.CDLL(glob.glob("/usr/lib/*/libstonithd.so.*")[0])
assert not library.stonith_api_time(2, None, False)
assert library.stonith_api_kick(2, None, 300, False) == 0
assert library.stonith_api_time(2, None, False) and not library.stonith_api_time(1, None, False)"""
GROUP = services.GROUP[:2]


@dataclass(frozen=True)
class Client:
    """The command lines for each step."""

    configure: tuple[str, ...]
    show: str
    move: str
    clear: str
    standby: str
    online: str
    set_property: str
    disable: str
    enable: str
    fence: str
    delete: str


PCS = Client(
    configure=(
        f"pcs stonith create power fence_apc {DEVICE}",
        "pcs resource defaults update resource-stickiness=10",
        "pcs resource create volume ocf:lab:probe --disabled",
        "pcs resource create database systemd:database --disabled",
        "pcs resource group add store volume database",
        "pcs resource create exporter systemd:exporter clone",
        "pcs constraint location store prefers n2=100",
        "pcs constraint order exporter-clone then store kind=Optional",
        "pcs resource enable volume database --wait",
    ),
    show="pcs config",
    move="pcs resource move-with-constraint store n3 --wait",
    clear="pcs resource clear store",
    standby="pcs node standby n2 --wait",
    online="pcs node unstandby n2",
    set_property="pcs property set",
    disable="pcs resource disable store --wait",
    enable="pcs resource enable store",
    fence="pcs stonith fence n2",
    delete="pcs resource delete store",
)
CRMSH_GROUP = """crm --wait configure <<END
primitive volume ocf:lab:probe op monitor interval=10s
primitive database systemd:database op monitor interval=10s
group store volume database
location store-on-n2 store 100: n2
order exporter-first Optional: exporter-clone store
commit
END
crm configure verify"""
CRMSH = Client(
    configure=(
        f"crm configure primitive power stonith:fence_apc params {DEVICE}",
        """crm --wait configure <<END
rsc_defaults resource-stickiness=10
primitive exporter systemd:exporter op monitor interval=10s
clone exporter-clone exporter meta interleave=true
commit
END""",
        CRMSH_GROUP,
    ),
    show="crm configure show",
    move="crm resource move store n3",
    clear="crm resource clear store",
    standby="crm node standby n2",
    online="crm node online n2",
    set_property="crm --force configure property",
    disable="crm --wait resource stop store",
    enable="crm resource start store",
    fence="crm --force node fence n2",
    delete="crm --wait resource stop store && crm configure delete store volume database",
)


def step(cluster, command, *, group_on, stops_on=()):
    """Run a command, and assert where the group's processes are afterwards, and that nothing else has stopped."""
    assert "ERROR" not in cluster.run("n1", f"{command} && crm_resource --wait")
    assert [cluster.hosts_of(name) for name in GROUP] == [group_on] * len(GROUP)
    cluster.witness.check_stops(allowed_on=stops_on)


def operate(cluster, client):
    shown = cluster.run("n1", client.show)
    assert "fence_apc" in shown and "Optional" in shown and "not running" not in shown
    step(cluster, client.move, group_on=["n3"], stops_on=["n2"])
    step(cluster, client.clear, group_on=["n2"], stops_on=["n3"])

    step(cluster, f"{client.set_property} maintenance-mode=true && {client.standby}", group_on=["n2"])
    with cluster.disturbing(*cluster.nodes):
        cluster.run("n1", f"{client.set_property} maintenance-mode=false")
    assert cluster.group_node() != "n2" and cluster.hosts_of(services.CLONED) == ["n1", "n3"]
    step(cluster, client.disable, group_on=[], stops_on=["n1", "n3"])
    step(cluster, f"{client.online} && {client.enable}", group_on=["n2"], stops_on=["n1", "n3"])


def configure(cluster, client):
    for machine in cluster.machines:
        services.install(machine)
    cluster.await_nodes(cluster.nodes)
    with cluster.disturbing(*cluster.nodes):
        for command in client.configure:
            assert "ERROR" not in cluster.run("n1", command)
    assert cluster.group_node() == "n2" and cluster.hosts_of(services.CLONED) == cluster.nodes


def configure_operate_and_delete(cluster, client):
    configure(cluster, client)
    operate(cluster, PCS)
    operate(cluster, CRMSH)

    boots = cluster["n2"].boots
    cluster.to_be_fenced.append("n2")
    with cluster.disturbing("n1", "n3"):
        cluster.run("n1", client.fence)
        cluster["n2"].await_boot(after=boots)
    assert cluster.group_node() == "n2" and "fence_apc" in cluster.run("n2", CRMSH.show)

    step(cluster, client.delete, group_on=[], stops_on=["n2"])
    assert "store" not in cluster.run("n3", "cibadmin --query --scope configuration")


def stop(cluster, command):
    with cluster.disturbing(*cluster.nodes, without=cluster.nodes):
        cluster.run("n1", command)
    assert cluster.hosts_of(services.CLONED) == []
    cluster.run_on_all("! rmd --status && while systemctl is-active --quiet pacemaker; do sleep 0.2; done")


def set_up_with_pcs(cluster):
    cluster.run_on_all("ha commands switch && echo hacluster:for-this-lab | chpasswd")
    cluster.run_on_all(START_PCSD)
    cluster.run_on_all("rm /etc/corosync/corosync.conf")  # Debian's example, which pcs takes for a cluster
    cluster.run("n1", f"pcs host auth {' '.join(cluster.nodes)} -u hacluster -p for-this-lab")
    nodes = " ".join(f"{name} addr={cluster[name].address}" for name in cluster.nodes)
    cluster.run("n1", f"pcs cluster setup lab {nodes} totem seqno_unchanged_const={TOKEN_ROUNDS} --enable --start")


def use_pacemakers_libraries(cluster):
    """Show the cluster with the stock crm_mon of Pacemaker 3, and fence n2 by its id, as dlm_stonith does."""
    status = cluster.run("n1", "crm_mon.before-ha --version && crm_mon.before-ha -1")
    assert all(text in status for text in ("Pacemaker 3.0", "Online: [ n1 n2 ]", "Started n2", " on n1\n"))
    assert "error" not in status.lower()
    boots = cluster["n2"].boots
    cluster.to_be_fenced.append("n2")
    with cluster.disturbing("n1"):
        cluster.run("n1", f"python3 -c '{KICK}'")
        cluster["n2"].await_boot(after=boots)
    assert cluster.group_node() == "n2"


def test_pcs_sets_up_a_cluster_that_both_clients_configure_and_operate():
    with booted(images.beside_pacemaker_3(), 2) as cluster:
        set_up_with_pcs(cluster)
        configure(cluster, PCS)
        status = cluster.run("n1", "pcs status && pcs quorum status")
        assert all(text in status for text in ("heartbeat", "pacemaker: active/enabled", "Quorate:          Yes"))
        use_pacemakers_libraries(cluster)
        step(cluster, PCS.standby, group_on=["n1"], stops_on=["n2"])
        step(cluster, CRMSH.online, group_on=["n2"], stops_on=["n1"])
        step(cluster, PCS.delete, group_on=[], stops_on=["n2"])

        step(cluster, CRMSH_GROUP, group_on=["n2"])
        shown = cluster.run("n1", CRMSH.show)
        assert "fence_apc" in shown and "Optional" in shown and "not running" not in shown
        step(cluster, "crm resource move store n1", group_on=["n1"], stops_on=["n2"])

        stop(cluster, "pcs cluster stop --all")
        cluster.run("n1", "pcs cluster destroy --all --force")
        cluster.run("n1", f"pcs cluster setup lab n1 addr={cluster['n1'].address} --start")
        cluster.await_nodes(["n1"])
        assert "exporter" not in cluster.run("n1", "cibadmin --query --scope resources")
        cluster.run("n1", "grep -rq exporter /var/lib/heartbeat/crm/destroyed-*")


def test_on_corosync():
    with booted(images.beside_pacemaker_3()) as cluster:
        set_up_with_pcs(cluster)
        configure_operate_and_delete(cluster, PCS)

        with cluster.disturbing("n3", without=["n3"]):
            cluster.run("n3", "crm cluster stop")
        with cluster.disturbing():
            cluster.run("n3", "systemctl start heartbeat")  # The clients must cope with either unit
        assert "not running" not in cluster.run("n3", CRMSH.show)
        stop(cluster, "pcs cluster stop --all")


def test_on_the_built_in_layer():
    with booted(images.beside_pacemaker_3()) as cluster:
        cluster.run_on_all("ha commands switch")
        cluster.create("heartbeat")
        cluster.start("heartbeat")
        configure_operate_and_delete(cluster, CRMSH)

        node_pid = cluster.run("n1", "rmd --status")
        with cluster.disturbing():
            cluster.run("n1", "ha commands restore && ! systemctl is-active pacemaker")
            cluster.run("n1", "ha commands switch && systemctl is-active pacemaker")
            cluster.run("n1", "! systemctl stop pacemaker && ! pcs cluster stop --force")
        assert cluster.run("n1", "rmd --status") == node_pid and cluster.hosts_of("corosync") == []
        stop(cluster, "ha cluster stop --all")
