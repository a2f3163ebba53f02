# SPDX-License-Identifier: GPL-2.0-or-later
"""Follows docs/howto/from-pacemaker.md: three nodes of Pacemaker move to Heartbeat, and back, on each cluster layer.

The page's commands run verbatim, and no service stops meanwhile.
"""

from __future__ import annotations

import contextlib

from tests.documents import REPOSITORY, steps
from tests.lab.hosts import wait_until
from tests.lab.machines import images
from tests.lab.stacks import Pacemaker
from tests.machines.cluster import TIMEOUT_S, booted, deliver_package

PAGE = REPOSITORY / "docs" / "howto" / "from-pacemaker.md"
ALPHA = "n1"
REPLICA = """#!/bin/sh
# Like a database's agent: its promotion score comes from the recurring monitor alone.
state=/run/replica
log() { echo "$(date +%s.%N) $(uname -n) $1 replica-$(uname -n)" >>/lab/events; }
case $1 in
start) log start; echo 0 >$state ;;
stop) [ ! -e $state ] || log stop; rm -f $state ;;
promote) log promote; echo 8 >$state ;;
demote) log demote; echo 0 >$state ;;
monitor)
    [ -e $state ] || exit 7
    role=$(cat $state)
    [ "$OCF_RESKEY_CRM_meta_interval" = 0 ] || "${HA_SBIN_DIR:-/usr/sbin}/crm_master" -l reboot -v "$((5 + role))"
    exit "$role" ;;
notify) ;;
meta-data) echo '<resource-agent name="replica"><version>1</version><parameters/><actions>
<action name="start" timeout="20s"/><action name="stop" timeout="20s"/><action name="monitor" timeout="20s"/>
<action name="promote" timeout="20s"/><action name="demote" timeout="20s"/><action name="notify" timeout="20s"/>
<action name="meta-data" timeout="5s"/></actions></resource-agent>' ;;
*) exit 3 ;;
esac
"""
REPLICAS = """<clone id="replicas">
<meta_attributes id="replicas-m"><nvpair id="replicas-p" name="promotable" value="true"/></meta_attributes>
<primitive id="replica" class="ocf" provider="lab" type="replicated"><operations>
<op id="replica-1" name="monitor" interval="2s" role="Promoted"/>
<op id="replica-2" name="monitor" interval="3s" role="Unpromoted"/></operations></primitive></clone>"""


@contextlib.contextmanager
def under_pacemaker():
    """Yield a cluster in which Pacemaker runs the services and a promotable clone, with our package at hand."""
    with booted(images.pacemaker()) as cluster:
        pacemaker = Pacemaker(cluster.machines, elects_early=True)
        for machine in cluster.machines:
            pacemaker.install(machine)
            machine.write("/usr/lib/ocf/resource.d/lab/replicated", REPLICA, 0o755)
            deliver_package(machine)
        cluster.run_on_all("systemctl enable --now corosync pacemaker")
        cluster.await_nodes(cluster.nodes)
        # All machines share one load average, so each would throttle itself for the work of the others.
        cluster.run(ALPHA, "crm_attribute --name load-threshold --update 10000%")
        cluster.run(ALPHA, f"cibadmin --create --scope resources --xml-text '{REPLICAS}'")
        cluster.add_services()
        wait_until(lambda: promoted(cluster), TIMEOUT_S, every=0.25, what="a promotion")
        cluster.settle()
        cluster.check_services()
        yield cluster


def promoted(cluster):
    return [machine.name for machine in cluster.machines if machine.read("/run/replica") == "8\n"]


def follow(cluster, section, *, ends_with_heartbeat):
    """Follow a section of the page, check that no service was touched, and return the commands' output."""
    events = cluster.machines.events()
    output = cluster.follow(PAGE, section)
    cluster.check_services()
    assert cluster.machines.events() == events
    assert 'name="maintenance-mode"' not in cluster.run(ALPHA, "cibadmin --query --scope crm_config")
    assert ("heartbeat" in cluster.run(ALPHA, "crm_attribute --name dc-version --query")) == ends_with_heartbeat
    return output


def test_a_running_cluster_swaps_its_manager_and_back_without_stopping_resources():
    rack = "crm_attribute --node n2 --name rack"
    with under_pacemaker() as cluster:
        corosyncs = cluster.run_on_all("pidof corosync")
        output = follow(cluster, "The steps", ends_with_heartbeat=True)
        assert "replica" not in output.partition("The cluster would do")[2], "the plan leaves it alone"
        cluster.run(ALPHA, f"{rack} --update seven")
        follow(cluster, "The way back", ends_with_heartbeat=False)
        assert cluster.run(ALPHA, f"{rack} --query --quiet && {rack} --update eight") == "seven\n"
        follow(cluster, "The steps", ends_with_heartbeat=True)
        assert cluster.run(ALPHA, f"{rack} --query --quiet") == "eight\n"
        assert cluster.run_on_all("pidof corosync") == corosyncs

        # Pacemaker has started these services, and has left its drop-ins, which order them before pacemaker.service.
        node = cluster.group_node()
        assert "Heartbeat" not in cluster.run(node, "cat /run/systemd/system/shop.service.d/50-pacemaker.conf")
        with cluster.disturbing(node):
            cluster[node].reboot()
        cluster.check_services()


def test_a_running_cluster_moves_to_the_built_in_layer_and_back_without_stopping_resources():
    with under_pacemaker() as cluster:
        cluster.run_on_all(next(steps(PAGE, "The steps"))[1])
        follow(cluster, "To the built-in layer instead", ends_with_heartbeat=True)
        events = cluster.machines.events()
        cluster.run(ALPHA, "crm_attribute --name maintenance-mode --update true && crm_resource --wait")
        cluster.run_on_all("systemctl stop heartbeat")
        cluster.run_on_all("systemctl start heartbeat")
        cluster.settle()
        cluster.run(ALPHA, "crm_attribute --name maintenance-mode --delete && crm_resource --wait")
        assert cluster.machines.events() == events
        follow(cluster, "Back from the built-in layer", ends_with_heartbeat=False)
