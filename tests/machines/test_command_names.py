# SPDX-License-Identifier: GPL-2.0-or-later
"""The package's command names: beside Pacemaker, switched, upgraded and removed under a running resource."""

import json
from functools import partial
from pathlib import Path

from tests.lab.machines import images
from tests.lab.stacks import Pacemaker
from tests.machines.cluster import booted, deliver_package

INSTALL = "dpkg --install heartbeat-ha_*.deb"
HANDLER = "env -i PATH=/sbin:/usr/sbin:/bin:/usr/bin"
"""How the kernel runs DRBD's fence handler."""
SYSTEM_FILES = (
    "find /usr/sbin /usr/lib/pacemaker /usr/share/man/man8 -maxdepth 1 ! -type d -printf '%p %s %m %l\\n' "
    "2>/dev/null | sort; dpkg-divert --list | sort"
)
HAS_SOCKETS = "grep -q @cib_ro /proc/net/unix"
FOLLOW = "--daemonize --interval 1 --output-as xml --output-to /run/shown >/dev/null 2>&1"
AGENT = """#!/bin/sh
case $1 in
start) attrd_updater --name by-path --update 1 && python3 -c 'import sys; print(sys.prefix)' >/run/new &&
    mv /run/new /run/prefix ;;
stop) rm -f /run/prefix ;;
monitor) [ -e /run/prefix ] || exit 7 ;;
meta-data) echo '<resource-agent name="caller"><version>1</version><parameters/><actions/></resource-agent>' ;;
*) exit 3 ;;
esac
"""
RESOURCES = """<resources><primitive id="caller" class="ocf" provider="lab" type="caller"/>
<primitive id="page" class="ocf" provider="lab" type="probe"/></resources>"""
CONFIGURE = f"""until crm_attribute --name stonith-enabled --update false; do sleep 0.2; done
cibadmin --modify --allow-create --scope resources --xml-text '{RESOURCES}' && crm_resource --wait"""
PACEMAKERS_PACKAGE = """Package: pacemaker-cli-utils
Version: 99
Architecture: all
Maintainer: Test <root@localhost>
Description: a later release
"""


def is_ours(run, path):
    return run(f"readlink -f {path}").startswith("/usr/lib/ha/")


def await_follower(cluster, mark):
    """Wait until Pacemaker's running crm_mon shows a new attribute."""
    cluster.run("n1", f"attrd_updater --name mark --update {mark}")
    cluster.run("n1", f"until grep -qs 'value=\"{mark}\"' /run/shown; do sleep 0.2; done")


def test_beside_pacemaker_switched_upgraded_and_removed():
    with booted(images.pacemaker(), 1) as cluster:
        host, run = cluster["n1"], partial(cluster.run, "n1")
        deliver_package(host)
        Pacemaker(cluster.machines, elects_early=True).install(host)
        run("systemctl start pacemaker")
        before = run(SYSTEM_FILES).splitlines()
        run(INSTALL)
        installed = run(SYSTEM_FILES).splitlines()
        assert set(before) <= set(installed)
        added = {Path(line.split()[0]).name for line in {*installed} - {*before}}
        assert added == {
            "ha",
            "rmd",
            "ha-dlm-fence",
            "ha-mariadb",
            "ha-postgresql",
            "supervisorctl",
            "ha.8.gz",
            "rmd.8.gz",
        }
        run("! systemctl is-enabled heartbeat && ! systemctl is-active heartbeat")

        run(f"ha cluster init one --node n1={host.address} --directive 'deadtime 10'")
        assert "Pacemaker is running" in run("! ha commands switch")
        assert "Pacemaker is running" in run("! systemctl start heartbeat && ! systemctl status --full heartbeat")
        run("systemctl stop corosync && systemctl start heartbeat")
        host.write("/usr/lib/ocf/resource.d/lab/caller", AGENT, 0o755)
        run(f"PATH=/usr/lib/ha/commands:$PATH; {CONFIGURE}")
        assert host.read("/run/prefix") == "/usr\n", "agents get the system's Python"
        assert 'value="1"' in run("/usr/lib/ha/bin/attrd_updater --name by-path --query")

        run(f"! crm_mon -1 && ! {HAS_SOCKETS}")
        run("ha commands switch && ha commands switch && systemctl is-active pacemaker")  # which crmsh asks
        assert "Online: [ n1 ]" in run("crm_mon.before-ha -1")
        run(f"cp /usr/sbin/crm_mon.before-ha crm_mon && ./crm_mon {FOLLOW}")
        await_follower(cluster, "switched")
        node_pid = run("rmd --status")
        run("! systemctl stop pacemaker && systemctl is-active pacemaker")
        assert run("rmd --status") == node_pid and cluster.hosts_of("corosync") == []
        assert "page" in run("pcs resource status")
        assert "stonith-enabled" in run("pcs property config --all")
        assert 'id="page"' in run(f"{HANDLER} cibadmin -Ql")
        assert "Heartbeat" in run("zcat /usr/share/man/man8/crm_mon.8.gz | head -n 1")

        host.write("/root/later/DEBIAN/control", PACEMAKERS_PACKAGE)
        host.write("/root/later/usr/sbin/crm_mon", "#!/bin/sh\necho later\n", 0o755)
        with cluster.disturbing():
            run(f"dpkg-deb --build later && dpkg --install later.deb && {INSTALL} && systemctl reload heartbeat")
        await_follower(cluster, "reloaded")
        assert json.loads(run("ha commands status --output-as json"))["switched"]
        run(f"ha commands restore && ! {HAS_SOCKETS}")
        run(f"ha commands restore && {INSTALL} && ! systemctl is-active pacemaker && ! {HAS_SOCKETS}")
        assert run("crm_mon") == "later\n" and not is_ours(run, "/usr/sbin/crm_node")

        with cluster.disturbing("n1", without=["n1"]):
            run("ha commands switch")
            await_follower(cluster, "again")
            run(f"dpkg --purge heartbeat-ha && ! {HAS_SOCKETS}")
        assert not host.processes("ha-*") and cluster.machines.running("page") == []
        assert run("crm_mon") == "later\n" and "heartbeat-ha" not in run("dpkg-divert --list")
        assert run("find /usr/lib /usr/sbin -maxdepth 2 -name ha -o -name 'ha-commands' -o -name '*before-ha'") == ""


def test_the_tool_names_are_installed_without_pacemaker():
    with booted(images.debian(), 1) as cluster:
        run = partial(cluster.run, "n1")
        deliver_package(cluster["n1"])
        before = run(SYSTEM_FILES)
        for _ in range(2):  # the second time after a removal that left the configuration files
            run(INSTALL)
            assert is_ours(run, "/usr/sbin/crm_mon") and is_ours(run, "/usr/lib/pacemaker/pacemaker-based")
            assert run("dpkg --verify heartbeat-ha") == ""
            run("test -e /usr/share/doc/heartbeat-ha/docs/tutorial.md && dpkg --remove heartbeat-ha")
            assert run(SYSTEM_FILES) == before
