# SPDX-License-Identifier: GPL-2.0-or-later
"""A restart of units by another tool is no failure, and a full /run fails neither a monitor nor a stop."""

import pytest

from tests.lab.hosts import wait_until
from tests.machines.cluster import TIMEOUT_S

FILL = "while :; do head -c 1000000 /dev/zero >>/run/runaway; sleep 0.05; done"
SHRINK = "mount -o remount,size=$(($(df --output=used /run | tail -1) + 2048))k /run"


@pytest.mark.gate
@pytest.mark.cluster(nodes=2)
def test_a_queued_restart_and_a_full_run_fail_nothing(shared):
    with shared as cluster:
        node = cluster.group_node()
        cluster[node].write(
            "/run/systemd/system/slow.service",
            "[Unit]\nBefore=shop.service\n[Service]\nType=oneshot\n"
            "ExecStart=sh -c 'until [ -e /run/go ]; do sleep 0.1; done'\n",
        )
        with cluster.disturbing(node):
            cluster.run(node, "systemctl --no-block restart slow shop")
            status = "ha status --output-as json || true"
            wait_until(lambda: "operation-retried" in cluster.run(node, status), TIMEOUT_S, every=0.5)
            cluster.run(node, "touch /run/go && systemctl start slow && rm /run/go /run/systemd/system/slow.service")
            wait_until(lambda: node in cluster.hosts_of("shop"), TIMEOUT_S, every=0.2)
        assert cluster.group_node() == node

        size_kb = cluster.run(node, "df --output=size /run | tail -1").strip()
        cluster.run(node, f"{SHRINK} && systemd-run --quiet --unit runaway sh -c '{FILL} 2>/dev/null'")
        wait_until(lambda: cluster.run(node, "df --output=avail /run | tail -1").strip() == "0", TIMEOUT_S, every=0.2)
        with cluster.disturbing(node):
            cluster.run(node, f"crm_resource --ban --resource store --node {node}")
        assert cluster.group_node() != node
        cluster.run(node, f"systemctl stop runaway && rm /run/runaway && mount -o remount,size={size_kb}k /run")
        cluster.check_services()
        assert "fail-count" not in cluster.run(node, "cibadmin --query --scope status")
