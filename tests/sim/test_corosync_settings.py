# SPDX-License-Identifier: GPL-2.0-or-later
"""What the DC takes from corosync into the CIB."""

from __future__ import annotations

from pathlib import Path

from ha.sim.scenario import Scenario
from ha.sim.stack import make_world


def test_the_cib_has_the_name_and_the_node_ids_of_corosync():
    scenario = Scenario(make_world, Path())
    scenario.run("cluster 3 ground=corosync\nstart n2 n3\nrun 15 s\n")
    options = scenario.cluster.query("n2", "//crm_config").xml
    assert scenario.cluster.node_ids("n2") == {"n2": "2", "n3": "3"}
    assert 'name="cluster-infrastructure" value="corosync"' in options
    assert 'name="cluster-name"' in options
