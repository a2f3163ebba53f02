# SPDX-License-Identifier: GPL-2.0-or-later
"""The tools' output contains what crmsh, Hawk, agents and exporters parse."""

from __future__ import annotations

import re
from collections.abc import Iterator

import pytest

from tests.real.support import cluster
from tests.real.support.cluster import TestCluster

ANSWERS = (
    ("crmadmin -S n1", 0, r"S_IDLE.*ok"),
    ("crmadmin -D", 0, r"^Designated.* n1$"),
    ("crmadmin -N", 0, r"^cluster node: n1 \(1\)$"),
    ("crmadmin -q -S N1", 0, r"^S_[A-Z_]+$"),
    ("crmadmin -q -P", 0, r"^running$"),
    ("crmadmin -D --output-as=xml", 0, r'<dc node_name="n1"/>'),
    ("crm_node -l -p", 0, r"^n1 ?$"),
    ("crm_attribute -U N1 -n #health-x -v 0", 0, r"^$"),
    ("crm_attribute -N n1 -n #health-x -Q", 0, r"^0$"),
    ("crm_attribute -N n1 -n #health-x -D", 0, r"id=nodes-1-\.health-x"),
    ("crm_standby -U N1 -D", 0, r"^$"),
    ("crm_standby -U N1 -Q", 0, r"^off$"),
    ("attrd_updater -N N1 -n tone -l forever -v low", 0, r"^$"),
    ("attrd_updater -n tone", 0, r'^name="tone" host="n1" value="low"$'),
    ("stonith_admin -h 1 --as-node-id", 0, r"never been fenced"),
    ("crm_node -l", 0, r"^[0-9]+ (.*) member$"),
    ("crm_node -n", 0, r"^n1$"),
    ("crm_node -i", 0, r"^1$"),
    ("crm_node -p", 0, r"^n1 ?$"),
    ("crm_node -q", 0, r"^1$"),
    ("stonith_admin -L", 0, r"[1-9]+ fence device[s]* found"),
    ("stonith_admin -l n1", 0, r"power-switch"),
    ("attrd_updater -n mood -U good", 0, r"^$"),
    ("attrd_updater -n mood -Q", 0, r'^name="mood" host="n1" value="good"$'),
    ("attrd_updater -n mood -Q -A", 0, r'value="good"'),
    ("attrd_updater -n mood -D", 0, r"^$"),
    ("crm_attribute -N n1 -l reboot -n mood -G -q", 105, r"^$"),
    ("attrd_updater -n load-a -U 1 --set night", 0, r"^$"),
    ("cibadmin -Q --xpath //instance_attributes[@id='night']/nvpair", 0, r'name="load-a" value="1"'),
    ("crm_attribute -N n1 -l reboot -n load-b -v 2", 0, r"^$"),
    ("crm_attribute -N n1 -P ^load- -v 5", 0, r"^$"),
    ("crm_attribute -N n1 -l reboot -n load-a -G -q", 0, r"^5$"),
    ("crm_attribute -N n1 -l reboot -n load-b -G -q", 0, r"^5$"),
    ("crm_attribute -N n1 -P ^load- -D", 0, r"^$"),
    ("crm_attribute -N n1 -l reboot -n load-b -G -q", 105, r"^$"),
    ("crm_attribute --promotion=db -v 10", 0, r"^$"),
    ("crm_attribute --promotion=db -G -q", 0, r"^10$"),
    ("crm_master -r db -l reboot -G -q", 0, r"^10$"),
    ("crm_master -r db -l reboot -D", 0, r"^$"),
    ("crm_attribute --promotion=db -G -q", 105, r"^$"),
    ("crm_mon -s", 0, r"^CLUSTER OK: 1 node online, 1 resource instance configured$"),
    ("crm_mon -bD1", 0, r"Node List:"),
    ("crm_mon -X --inactive", 0, r'<node name="n1" id="1" online="true".* feature_set="3\.'),
    ("crm_simulate -LS", 0, r"Transition Summary:\n\nExecuting"),
    ("crm_resource --wait --timeout=60", 0, r"^$"),
    ("pacemakerd --features", 0, r"^Pacemaker \S+ \(Build: \S+\)\n Supporting v[0-9.]+: "),
    ("crm_verify -LVVV", 0, r""),
)
"""Each entry is a command, its exit code, and what its standard output must contain."""


@pytest.fixture(scope="module")
def alone() -> Iterator[TestCluster]:
    with cluster.running(1) as running:
        running.settle()
        yield running


@pytest.mark.parametrize(("command", "code", "pattern"), ANSWERS, ids=lambda value: str(value).replace("/", " "))
def test_output_contains_what_clients_parse(alone: TestCluster, command: str, code: int, pattern: str) -> None:
    done = alone.run("n1", *command.split(), check=False)
    assert done.returncode == code, done
    assert re.search(pattern, done.stdout, re.MULTILINE), done
