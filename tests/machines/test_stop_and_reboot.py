# SPDX-License-Identifier: GPL-2.0-or-later
"""Every orderly way to stop a node stops its resources in order, and fences nobody. A crash gets the node fenced."""

from concurrent.futures import ThreadPoolExecutor

from tests.lab.machines import images
from tests.machines import services
from tests.machines.cluster import running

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


def crmd_pids(cluster, names):
    return cluster.run_on_all("pgrep -f '^ha-crmd'", names)


def test_one_node_stops_restarts_reloads_reboots_and_crashes(layer):
    with running(layer) as cluster:
        node = cluster.group_node()
        with cluster.disturbing(node, without=[node]):
            cluster.run(node, "systemctl stop heartbeat")
            assert node not in cluster.hosts_of(services.CLONED)
        cluster.check_services(without=[node])
        with cluster.disturbing():
            cluster.run(node, "systemctl start heartbeat")

        node = cluster.group_node()
        before = crmd_pids(cluster, [node])
        with cluster.disturbing():
            cluster.run(node, "systemctl reload heartbeat")
            assert crmd_pids(cluster, [node]) != before

        for step in (
            lambda name: cluster.run(name, "systemctl restart heartbeat"),
            lambda name: cluster[name].reboot(),
        ):
            node = cluster.group_node()
            with cluster.disturbing(node):
                step(node)
            cluster.check_services()
            assert cluster.group_node() != node

        node = cluster.group_node()
        with cluster.disturbing():
            cluster.cut_power(node)
        cluster.check_services()
        assert cluster.group_node() != node


def test_a_unit_stops_and_starts_while_systemd_executes_itself_again():
    with running("heartbeat", count=2) as cluster:
        node = cluster.group_node()
        cluster.run(node, "mkdir -p /etc/systemd/system-generators /etc/systemd/system/shop.service.d")
        cluster[node].write("/etc/systemd/system/shop.service.d/slow.conf", SLOW_STEPS)
        cluster[node].write("/etc/systemd/system-generators/slow", SLOW_GENERATOR, 0o755)
        events = len(cluster.machines.events())
        with cluster.disturbing(node):
            restart = "ha resource stop shop && ha resource start shop; code=$?"
            cluster.run(node, f"systemctl daemon-reload; {REEXECUTING} {restart}; rm /run/reexec; wait; exit $code")
        seen = [(each.host, each.action, each.resource) for each in cluster.machines.events()[events:]]
        assert seen == [(node, "stop", "shop"), (node, "start", "shop")]
        assert "fail-count" not in cluster.run(node, "cibadmin --query --scope status")


def test_a_node_stops_while_it_probes_a_stopped_service():
    with running("heartbeat", count=2) as cluster:
        for machine in cluster.machines:
            machine.write("/usr/lib/ocf/resource.d/lab/slow", SLOW_PROBE)
            machine.run("chmod +x /usr/lib/ocf/resource.d/lab/slow")
        (node,) = set(cluster.nodes) - {cluster.group_node()}
        with cluster.disturbing(node, without=[node]):
            create = f"cibadmin --create --scope resources --xml-text '{STOPPED_SERVICE}'"
            cluster.run(node, f"{create} && systemctl stop heartbeat", timeout_s=60)
        cluster.check_services(without=[node])


def test_all_nodes_reload_stop_restart_and_reboot(layer):
    with running(layer) as cluster, ThreadPoolExecutor() as pool:
        for machine in cluster.machines:
            machine.write("/etc/systemd/system/database.service.d/late.conf", LATE_IN_THE_BOOT)
        nodes, before = cluster.nodes, crmd_pids(cluster, cluster.nodes)
        with cluster.disturbing():
            for node in nodes:
                cluster.run(node, "systemctl reload heartbeat")
        assert all(old != new for old, new in zip(before, crmd_pids(cluster, nodes), strict=True))

        for stop, start in (
            (
                lambda: cluster.run_on_all("systemctl stop heartbeat"),
                lambda: cluster.run_on_all("service heartbeat start"),
            ),
            (
                lambda: cluster.run(max(set(nodes) - {cluster.status("n1")["dc"]}), "ha cluster stop --all"),
                lambda: cluster.run("n2", "ha cluster start --all"),
            ),
        ):
            with cluster.disturbing(*nodes, without=nodes):
                stop()
            assert not any(cluster.hosts_of(name) for name in (*services.GROUP, services.CLONED))
            with cluster.disturbing(*nodes):  # The first nodes with quorum may take more than their share.
                start()
            cluster.check_services()

        with cluster.disturbing(*nodes):
            cluster.run_on_all("systemctl restart heartbeat")
        cluster.check_services()
        with cluster.disturbing(*nodes):
            list(pool.map(lambda name: cluster[name].reboot(), nodes))
        cluster.check_services()


def test_corosync_restarts_is_upgraded_and_stops():
    upgrade = f"dpkg --install {images.SPARE_PACKAGES}/corosync_*.deb"
    with running("corosync") as cluster:
        for command in ("systemctl restart corosync", upgrade):
            node = cluster.group_node()
            before = cluster.run(node, "pidof corosync")
            with cluster.disturbing(node):
                cluster.run(node, command)
            assert cluster.run(node, "pidof corosync") != before
            cluster.check_services()
            assert cluster.group_node() != node

        node = cluster.group_node()
        with cluster.disturbing(node, without=[node]):
            cluster.run(node, "systemctl stop corosync && ! systemctl is-active heartbeat")
        cluster.check_services(without=[node])
