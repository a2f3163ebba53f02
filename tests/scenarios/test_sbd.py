# SPDX-License-Identifier: GPL-2.0-or-later
"""Whole simulated clusters with fence_sbd, on whose nodes the sbd daemon comes and goes."""

from __future__ import annotations

from pathlib import Path

from ha.sim.adapters.stonith import SBD_DISKS
from ha.sim.scenario import Scenario
from ha.sim.stack import make_world

CONFIGURE = """\
configure
  property stonith-enabled=true
  primitive disk stonith:fence_sbd params devices=/dev/a
  primitive web ocf:heartbeat:Dummy op monitor interval=10s
  location prefer-n3 web 100: n3
  location then-n2 web 50: n2
run until idle
"""


class Cluster:
    def __init__(self, *with_sbd):
        self.scenario = Scenario(make_world, Path())
        self.play("cluster 3\nstart n1 n2 n3\nrun until idle")
        self.run_sbd(*with_sbd)

    def play(self, commands):
        """Return the trace. An `expect` that does not hold fails the test."""
        outcome = self.scenario.run(commands + "\n")
        return "\n".join(line for block in outcome.blocks for line in block.actual)

    def run_sbd(self, *nodes):
        for name in ("n1", "n2", "n3"):
            self.scenario.cluster.node(name).host.memory[SBD_DISKS] = frozenset(["/dev/a"] if name in nodes else [])
        self.play("run 2 s\nrun until idle")


def test_nothing_starts_until_a_node_runs_sbd():
    cluster = Cluster()
    assert "web start" not in cluster.play(CONFIGURE + "expect web nowhere")
    cluster.run_sbd("n2")
    cluster.play("expect web on n2")
    cluster.run_sbd("n2", "n3")
    cluster.play("expect web on n3")


def test_a_node_that_boots_without_sbd_gets_nothing():
    cluster = Cluster("n1", "n2", "n3")
    cluster.play(CONFIGURE + "expect web on n3\npower off n3\nrun 10 s\nexpect web on n2")
    assert "web start" not in cluster.play("run 60 s\nrun until idle\nexpect web on n2\nexpect dc n1 on n3")


def test_a_service_stays_when_sbd_ends_and_is_not_recovered_by_any_dc():
    cluster = Cluster("n1", "n2", "n3")
    cluster.play(CONFIGURE)
    cluster.run_sbd("n1", "n2")
    trace = cluster.play(
        "expect web on n3\npause n3\nrun 10 s\nkill n1 stonithd\nkill n2 stonithd\nkill n1 crmd\nrun 60 s"
    )
    assert "no sbd daemon watches the disk" in trace
    assert "web start" not in trace


def test_a_failed_service_is_recovered_on_a_node_with_sbd():
    cluster = Cluster("n1", "n2", "n3")
    cluster.play(CONFIGURE)
    cluster.run_sbd("n1", "n2")
    cluster.play("web dies on n3\nrun 20 s\nexpect web on n2")
