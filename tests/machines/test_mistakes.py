# SPDX-License-Identifier: GPL-2.0-or-later
"""A mistaken parameter gets at most one node fenced, and `ha` refuses one that would stop a service or fencing."""

import pytest

from tests.lab.hosts import wait_until
from tests.machines.cases import LAYERS
from tests.machines.cluster import TIMEOUT_S

NEEDS_TID = """#!/bin/sh
case $1 in
meta-data) echo '<resource-agent><parameters><parameter name="tid"/></parameters></resource-agent>' && exit ;;
monitor) [ -e /run/target ] || exit 7 ;;
esac
[ "$OCF_RESKEY_tid" -gt 0 ] || { echo "ocf-exit-reason:invalid tid" >&2; exit 6; }
case $1 in
start) touch /run/target ;;
stop) rm -f /run/target ;;
esac
"""
"""Like iSCSITarget, it validates before its stop."""
CREATE = """cibadmin --modify --allow-create --xml-text '<configuration>
<resources><primitive id="target" class="ocf" provider="lab" type="target"/></resources>
<constraints><rsc_location id="first" rsc="target" node="n2" score="INFINITY"/></constraints></configuration>'"""


@pytest.mark.parametrize("layer", LAYERS)
@pytest.mark.cluster(nodes=2)
def test_a_mistake_takes_down_no_more_than_itself(shared, layer):
    with shared as cluster:
        for machine in cluster.machines:
            machine.write("/usr/lib/ocf/resource.d/lab/target", NEEDS_TID, 0o755)

        def blocks():
            return [each for each in cluster.status("n1")["problems"] if each["code"] == "resource-blocked"]

        with cluster.disturbing(*cluster.nodes):
            boots = cluster["n2"].boots
            cluster.to_be_fenced.append("n2")
            cluster.run("n1", CREATE)
            cluster["n2"].await_boot(after=boots)
            (problem,) = wait_until(blocks, TIMEOUT_S, every=1, what="target is blocked")
            assert "never started" in problem["text"]
            cluster.await_nodes(cluster.nodes)
            cluster.run("n1", "crm_resource -r target -p tid -v 1 && " + problem["remedy"].rpartition(": ")[2])
        cluster.run("n2", "test -e /run/target")

        plan = cluster.run("n1", "ha resource set target tid=0 --dry-run")
        assert "rejects the new parameters on n2: invalid tid" in plan


TYPOS = ("password=wrong", "ipport=24", "plug=1", "port=1", "pcmk_reboot_action=of", "'pcmk_host_map=n1:1;n2:7'")


@pytest.mark.cluster(nodes=2)
def test_a_typo_in_the_only_fence_device_is_refused(shared):
    with shared as cluster:
        good = "ha resource set power login_timeout=6 --dry-run"
        for typo in TYPOS:
            refusal, beside = cluster.run_on_all(
                f"case $(hostname -s) in n1) ha resource set power {typo}; test $? = 107 ;; *) {good} ;; esac"
            )
            assert "n1, n2 could no longer be fenced" in refusal and "warning" not in beside
        assert "Every node can be fenced" in cluster.run("n1", "ha fencing drill")
