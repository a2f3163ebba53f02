# SPDX-License-Identifier: GPL-2.0-or-later
"""Environment files that only root can read reach the agents, and a fenced node comes back in standby."""

from tests.machines import services
from tests.machines.cluster import running

PROXY = "https_proxy=http://user:swordfish@proxy.invalid"
AGENT = """#!/bin/sh
case $1 in
start) cat /proc/$$/cgroup >/run/agent-group; cat /proc/$PPID/cgroup >/run/runner-group
    { env; python3 -c 'import os; print("tilde=" + os.path.expanduser("~"))'; } >/run/shown ;;
stop) rm -f /run/shown ;;
monitor) [ -s /run/shown ] || exit 7 ;;
meta-data) echo '<resource-agent name="show"><version>1.1</version><parameters/><actions/></resource-agent>' ;;
esac
"""
SHOWN = """<configuration><resources><primitive id="shown" class="ocf" provider="lab" type="show"/></resources>
<constraints><rsc_location id="home" rsc="shown" node="n2" score="INFINITY"/></constraints></configuration>"""


def test_a_fenced_node_comes_back_in_standby_and_its_agents_have_the_variables():
    with running("heartbeat", count=2) as cluster:
        node = cluster["n2"]
        node.write("/etc/default/pacemaker", f"{PROXY}\nPCMK_node_start_state=standby\nregion=east\n", 0o600)
        node.write("/etc/default/heartbeat", "region=west\n", 0o600)
        for machine in cluster.machines:
            machine.write("/usr/lib/ocf/resource.d/lab/show", AGENT, 0o755)
        cluster.run("n2", "sync")

        crashed_at = len(cluster.machines.events())
        with cluster.disturbing():
            cluster.cut_power("n2")
        cluster.check_services(without=["n2"])
        assert [each for each in cluster.machines.events()[crashed_at:] if each.host == "n2"] == []

        with cluster.disturbing():
            cluster.run("n2", "ha node online n2 && systemctl reload heartbeat")
        assert "n2" in cluster.hosts_of(services.CLONED)
        with cluster.disturbing():
            cluster.run("n2", f"cibadmin --modify --allow-create --xml-text '{SHOWN}'")
        assert {PROXY, "region=west", "tilde=/root"} <= set(cluster.run("n2", "cat /run/shown").splitlines())
        assert "/r-shown" in cluster.run("n2", "cat /run/agent-group")
        assert "/r-shown" not in cluster.run("n2", "cat /run/runner-group"), "it goes on to run other agents"
        assert "swordfish" not in cluster.run("n2", "journalctl --no-pager; cat /var/log/heartbeat/*log")
