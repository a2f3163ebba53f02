# SPDX-License-Identifier: GPL-2.0-or-later
"""Every orderly way to stop a node stops its resources in order, and fences nobody. A crash gets the node fenced."""

import contextlib
from concurrent.futures import ThreadPoolExecutor

import pytest

from tests.lab.machines import images
from tests.machines import services
from tests.machines.cases import LAYERS

LATE_IN_THE_BOOT = "[Unit]\nAfter=multi-user.target\n"
"""Common in units that administrators write. It must not form a cycle with the ordering before the node's unit."""
SLOW_PROBE = """#!/bin/sh
[ "$1" = meta-data ] && exec echo '<resource-agent name="slow"><parameters/><actions/></resource-agent>'
sleep 8
exit 7
"""
STOPPED_SERVICE = """<primitive id="slow" class="ocf" provider="lab" type="slow">
<meta_attributes id="slow-meta"><nvpair id="slow-role" name="target-role" value="Stopped"/></meta_attributes>
</primitive>"""
SLOW_STEPS = "[Service]\nExecStartPre=sleep 2\nExecStop=sleep 2\n"
REEXECUTING = "touch /run/reexec; while [ -e /run/reexec ]; do systemctl daemon-reexec; sleep 0.3; done >/dev/null &"
"""What an upgrade of systemd or libc6 does once."""
SLOW_GENERATOR = "#!/bin/sh\n[ ! -e /run/reexec ] || sleep 0.5\n"
INTERRUPTED_BEFORE_OWN_STOP = """
from ha.admin import lifecycle
from ha.cli import entry
def interrupt(*_, **__):
    raise KeyboardInterrupt
lifecycle.stop_local = interrupt
entry.enter("ha")
"""
UPGRADE_COROSYNC = f"dpkg --install {images.SPARE_PACKAGES}/corosync_*.deb"


def crmd_pids(cluster, names):
    return cluster.run_on_all("pgrep -f '^ha-crmd'", names)


@pytest.mark.gate("heartbeat")
@pytest.mark.parametrize("layer", LAYERS)
def test_a_node_stops_and_finds_a_service_that_was_started_by_hand(shared, layer):
    with shared as cluster:
        node = cluster.group_node()
        with cluster.disturbing(node, without=[node]):
            cluster.run(node, "systemctl stop heartbeat")
            assert node not in cluster.hosts_of(services.CLONED)
        cluster.check_services(without=[node])

        other = cluster.group_node()
        cluster.run(other, f"crm_standby --node {node} --update on")
        cluster.run(node, f"systemctl start {services.CLONED}")
        with cluster.disturbing(node):
            cluster.run(node, "systemctl start heartbeat")
        cluster.check_services(without=[node])
        with cluster.disturbing():
            cluster.run(other, f"crm_standby --node {node} --delete")


@pytest.mark.parametrize("layer", LAYERS)
def test_a_node_reloads(shared, layer):
    with shared as cluster:
        node = cluster.group_node()
        before = crmd_pids(cluster, [node])
        with cluster.disturbing():
            cluster.run(node, "systemctl reload heartbeat")
            assert crmd_pids(cluster, [node]) != before


@contextlib.contextmanager
def moving_the_group(cluster):
    """Yield the group's node. At the end all nodes must be online, and the group on another."""
    node = cluster.group_node()
    with cluster.disturbing(node):
        yield node
    assert cluster.group_node() != node


@pytest.mark.parametrize("layer", LAYERS)
def test_a_node_restarts(shared, layer):
    with shared as cluster, moving_the_group(cluster) as node:
        cluster.run(node, "systemctl restart heartbeat")


@pytest.mark.gate
@pytest.mark.parametrize("layer", LAYERS)
def test_a_node_reboots(shared, layer):
    with shared as cluster, moving_the_group(cluster) as node:
        cluster[node].reboot()


@pytest.mark.gate("heartbeat")
@pytest.mark.parametrize("layer", LAYERS)
def test_a_node_crashes(shared, layer):
    with shared as cluster:
        node = cluster.group_node()
        with cluster.disturbing():
            cluster.cut_power(node)
        assert cluster.group_node() != node


@pytest.mark.parametrize(
    "command",
    [
        pytest.param(UPGRADE_COROSYNC, id="upgrade"),
        pytest.param("systemctl restart corosync", id="restart"),
    ],
)
@pytest.mark.cluster("corosync")
def test_corosync_restarts(shared, command):
    with shared as cluster, moving_the_group(cluster) as node:
        before = cluster.run(node, "pidof corosync")
        cluster.run(node, command)
        assert cluster.run(node, "pidof corosync") != before


def test_a_unit_stops_and_starts_while_systemd_executes_itself_again(shared):
    drop_in, generator = "/etc/systemd/system/shop.service.d/slow.conf", "/etc/systemd/system-generators/slow"
    with shared as cluster:
        node = cluster.group_node()
        cluster[node].write(drop_in, SLOW_STEPS)
        cluster[node].write(generator, SLOW_GENERATOR, 0o755)
        events = len(cluster.machines.events())
        with cluster.disturbing(node):
            restart = "ha resource stop shop && ha resource start shop; code=$?"
            cluster.run(node, f"systemctl daemon-reload; {REEXECUTING} {restart}; rm /run/reexec; wait; exit $code")
        seen = [(each.host, each.action, each.resource) for each in cluster.machines.events()[events:]]
        assert seen == [(node, "stop", "shop"), (node, "start", "shop")]
        assert "fail-count" not in cluster.run(node, "cibadmin --query --scope status")
        cluster.run(node, f"rm {drop_in} {generator} && systemctl daemon-reload")


@pytest.mark.parametrize("layer", LAYERS)
def test_all_nodes_reload(shared, layer):
    with shared as cluster:
        before = crmd_pids(cluster, cluster.nodes)
        with cluster.disturbing():
            for node in cluster.nodes:
                cluster.run(node, "systemctl reload heartbeat")
        assert all(old != new for old, new in zip(before, crmd_pids(cluster, cluster.nodes), strict=True))


def stop_and_start(cluster, stop, start):
    with cluster.disturbing(*cluster.nodes, without=cluster.nodes):
        stop()
    assert not any(cluster.hosts_of(name) for name in (*services.GROUP, services.CLONED))
    with cluster.disturbing(*cluster.nodes):  # The first nodes with quorum may take more than their share.
        start()


@pytest.mark.parametrize("layer", LAYERS)
def test_all_nodes_stop_and_start(shared, layer):
    with shared as cluster:
        stop_and_start(
            cluster,
            lambda: cluster.run_on_all("systemctl stop heartbeat"),
            lambda: cluster.run_on_all("service heartbeat start"),
        )


@pytest.mark.gate("heartbeat")
@pytest.mark.parametrize("layer", LAYERS)
def test_one_command_stops_and_starts_all_nodes(shared, layer):
    with shared as cluster:
        not_the_dc = max(set(cluster.nodes) - {cluster.status("n1")["dc"]})
        stop_and_start(
            cluster,
            lambda: cluster.run(not_the_dc, "ha cluster stop --all"),
            lambda: cluster.run("n2", "ha cluster start --all"),
        )


@pytest.mark.parametrize("layer", LAYERS)
def test_that_command_finishes_a_stop_that_was_interrupted_before_the_last_node(shared, layer):
    def stop():
        output = cluster.run("n1", f"! /usr/lib/ha/bin/python -c '{INTERRUPTED_BEFORE_OWN_STOP}' cluster stop --all")
        assert "the cluster is stopped on n2, n3" in output
        assert "the cluster is stopped on n1" in cluster.run("n1", "ha cluster stop --all")

    with shared as cluster:
        stop_and_start(cluster, stop, lambda: cluster.run("n2", "ha cluster start --all"))
        assert "standby" not in cluster.run("n1", "ha status")


@pytest.mark.parametrize("layer", LAYERS)
def test_all_nodes_restart(shared, layer):
    with shared as cluster, cluster.disturbing(*cluster.nodes):
        cluster.run_on_all("systemctl restart heartbeat")


@pytest.mark.parametrize("layer", LAYERS)
def test_all_nodes_reboot(shared, layer):
    drop_in = "/etc/systemd/system/database.service.d/late.conf"
    with shared as cluster, ThreadPoolExecutor() as pool:
        for machine in cluster.machines:
            machine.write(drop_in, LATE_IN_THE_BOOT)
        cluster.run_on_all("systemctl daemon-reload")
        with cluster.disturbing(*cluster.nodes):
            list(pool.map(lambda name: cluster[name].reboot(), cluster.nodes))
        cluster.run_on_all(f"rm {drop_in} && systemctl daemon-reload")
        assert "went down" not in cluster.run("n1", "ha timeline"), "a clean reboot is no power cut"


def test_a_node_stops_while_it_probes_a_stopped_service(shared):
    with shared as cluster:
        for machine in cluster.machines:
            machine.write("/usr/lib/ocf/resource.d/lab/slow", SLOW_PROBE, 0o755)
        node = max(set(cluster.nodes) - {cluster.group_node()})
        with cluster.disturbing(node, without=[node]):
            create = f"cibadmin --create --scope resources --xml-text '{STOPPED_SERVICE}'"
            cluster.run(node, f"{create} && systemctl stop heartbeat", timeout_s=60)
        cluster.check_services(without=[node])

        cluster.run(cluster.group_node(), """cibadmin --delete --xml-text '<primitive id="slow"/>'""")
        with cluster.disturbing():
            cluster.run(node, "systemctl start heartbeat")


@pytest.mark.cluster("corosync")
def test_a_node_stops_with_its_corosync(shared):
    with shared as cluster:
        node = cluster.group_node()
        with cluster.disturbing(node, without=[node]):
            cluster.run(node, "systemctl stop corosync && ! systemctl is-active heartbeat")
        cluster.check_services(without=[node])

        with cluster.disturbing():
            cluster.run(node, "systemctl start heartbeat")
