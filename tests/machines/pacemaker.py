# SPDX-License-Identifier: GPL-2.0-or-later
"""A cluster on lab machines that Debian's Pacemaker manages."""

from __future__ import annotations

import contextlib

from tests.lab.hosts import wait_until
from tests.lab.stacks import Pacemaker
from tests.machines.cluster import SYSTEMCTL, TIMEOUT_S, TOKEN_ROUNDS, booted

ALPHA = "n1"
START_PCSD = f"echo PCSD_WORKER_COUNT=1 >>/etc/default/pcsd && {SYSTEMCTL} enable --now pcsd"
"""By default pcsd starts ten workers, and each loads all of pcs."""
REPLICA = """#!/bin/sh
# Like a database's agent: its promotion score comes from the recurring monitor alone.
state=/run/replica
log() { echo "$(date +%s.%N) $(uname -n) $1 replica-$(hostname -s)" >>/lab/events; }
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
def under_pacemaker(image, count=3, spare=0):
    """Yield a cluster in which Pacemaker runs the services and a promotable clone, beside `spare` machines."""
    with booted(image, count + spare) as cluster:
        del cluster.nodes[count:]
        pacemaker = Pacemaker(cluster.machines, {"seqno_unchanged_const": TOKEN_ROUNDS}, elects_early=True)
        for machine in cluster.machines:
            pacemaker.install(machine, [cluster[name] for name in cluster.nodes])
            machine.write("/usr/lib/ocf/resource.d/lab/replicated", REPLICA, 0o755)
        cluster.run_on_all(f"{SYSTEMCTL} enable --now corosync pacemaker")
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
    return [each.name for each in cluster.machines if each.run("cat /run/replica", check=False).stdout == "8\n"]
