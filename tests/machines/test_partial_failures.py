# SPDX-License-Identifier: GPL-2.0-or-later
"""A node fails only halfway: its path drops long packets, or its disk turns read-only. Nobody has to be fenced."""

import hashlib
import json

import pytest

from tests.lab import disks
from tests.lab.hosts import wait_until
from tests.machines import services
from tests.machines.cases import LAYERS
from tests.machines.cluster import TIMEOUT_S, booted, image_for, running

STATE = "/var/lib/heartbeat"
LONGEST_PACKET_BYTES = 1280
LONG_VALUE = hashlib.shake_128().hexdigest(4000)
"""Fills several packets, also when it is compressed."""


def test_a_failed_service_is_recovered_while_a_path_drops_long_packets():
    with running("heartbeat") as cluster:
        node, dc = cluster.group_node(), cluster.status("n1")["dc"]
        idle = next(name for name in cluster.nodes if name not in (node, dc))
        began = cluster.machines.drop_long_packets(idle, LONGEST_PACKET_BYTES)
        with cluster.disturbing(node):
            cluster.run(dc, f"crm_attribute --name note --update {LONG_VALUE}")
            cluster.run(node, f"systemctl kill --signal KILL {services.GROUP[-1]}")
            cluster.machines.wait_event(began, "start", services.GROUP[-1], timeout=TIMEOUT_S)
        cluster.check_services()
        assert LONG_VALUE in cluster[idle].run("cibadmin --query --local --scope crm_config").stdout


def disk_problems(cluster, name):
    status = json.loads(cluster[name].run("ha status --output-as json", check=False).stdout)
    return [problem for problem in status["problems"] if problem.get("check") == "disks"]


@pytest.mark.parametrize("layer", LAYERS)
def test_a_read_only_disk_is_reported_and_stops_no_service(layer):
    if reason := disks.why_not():
        pytest.skip(reason)
    with booted(image_for(layer)) as cluster:
        disk = disks.Disk(cluster["n3"], STATE)
        disk.mount()
        cluster.create(layer)
        cluster.start(layer)
        cluster.add_services()
        with cluster.disturbing(*cluster.nodes):
            cluster.run("n1", "crm_resource --ban -r store -N n1 && crm_resource --ban -r store -N n2")
            cluster.run("n1", "crm_resource --wait && crm_resource --clear -r store")
        assert cluster.group_node() == "n3"

        with cluster.disturbing():
            disk.turn_read_only()
            cluster.run("n1", "crm_attribute --name note --update written")
        problems = wait_until(lambda: disk_problems(cluster, "n1"), TIMEOUT_S, every=0.5, what="n1 reports the disk")
        causes = ("Read-only file system", "Input/output error")  # the second if the abort has interrupted a write
        assert any(f"n3 cannot write {STATE}: {cause}" in json.dumps(problems) for cause in causes)

        with cluster.disturbing("n2", without=["n2"]):
            cluster.run("n2", "systemctl stop heartbeat")
        cluster.check_services(without=["n2"])
        with cluster.disturbing("n1", "n2"):  # the fence device may move
            cluster.run("n2", "systemctl start heartbeat")
        cluster.check_services()
        assert cluster.group_node() == "n3"
