# SPDX-License-Identifier: GPL-2.0-or-later
"""Whole simulated clusters on corosync whose sbd follows Pacemaker, and outlives its disk while it has a lease.

A model of sbd takes the place of the daemon and of the worker that answers it. The simulator fails a run in which the
service starts while it may be active on another node.
"""

from __future__ import annotations

from functools import partial
from pathlib import Path
from random import Random

import pytest

from ha.lib.machine import Execute, Finished, Local, Received, Send, Started
from ha.lib.sbd.model import Daemon
from ha.sim.power import SwitchFault
from ha.sim.programs import Program
from ha.sim.scenario import Scenario, ScenarioError
from ha.sim.stack import make_world
from ha.stonith.core.sbd_expiry import SbdExpiry
from ha.stonith.model.sbd import FindSbdWatchers, SbdWatchers
from ha.stonith.model.sbd_lease import ReadSbdSetup, SbdSetup
from ha.stonith.msg import Fenced, FenceNode, FencingStatus, GetFencingStatus, SbdLease, WantSbdLease

HOLDER = Local("gatewayd")
WATCHDOG_MS = 10_000
SLOWEST_MS = WATCHDOG_MS + 4_000 + WATCHDOG_MS + 1_000
"""From the end of a lease to the reset, if the worker hangs: the last ping, the inquisitor, the watchdog, rounding."""
FASTEST_MS = WATCHDOG_MS
CONFIGURE = """\
start {nodes}
run 15 s
configure
  property stonith-enabled=true {options}
  primitive disk stonith:fence_sbd params devices=/dev/a
  primitive web ocf:heartbeat:Dummy op monitor interval=5s
  location prefer web 100: {first}
  location then-n2 web 50: n2
run 10 s
expect web on {first}
"""


class WithSbd:
    """A stonithd whose requests about sbd the cluster's model answers."""

    def __init__(self, cluster, node, core):
        self._cluster, self._node, self._core = cluster, node, core

    def step(self, event, now):
        events = [event, Received(HOLDER, WantSbdLease())] if isinstance(event, Started) else [event]
        others = []
        while events:
            for effect in self._core.step(events.pop(0), now):
                match effect:
                    case Execute(operation, FindSbdWatchers()):
                        disks = frozenset([] if self._node in self._cluster.lost_at else ["/dev/a"])
                        daemon = Daemon(7, disks, len(disks), "on disks or cluster", follows_pacemaker=True)
                        events.append(Finished(operation, SbdWatchers(daemon)))
                    case Execute(operation, ReadSbdSetup()):
                        events.append(Finished(operation, SbdSetup(WATCHDOG_MS // 1_000, loop_s=1, io_s=3)))
                    case Send(receiver, SbdLease(until=until)) if receiver == HOLDER:
                        ends = self._cluster.lease_ends
                        ended = min(ends.get(self._node, 0), self._cluster.now)
                        ends[self._node] = self._cluster.now + until - now if until else ended
                    case _:
                        others.append(effect)
        return others


class Cluster:
    def __init__(self, count=3, *, first="n3", reset_ms=SLOWEST_MS, world="", options=""):
        self.lost_at, self.lease_ends, self.resets = {}, {}, []
        self._reset_ms, self._faults = reset_ms, {}
        self.scenario = Scenario(partial(make_world, wrap=self._wrap), Path())
        self.play(f"cluster {count} ground=corosync {world}")
        self.names = list(self.scenario.world.nodes)
        self._review_sbd()
        self.play(CONFIGURE.format(nodes=" ".join(self.names), first=first, options=options))

    def _wrap(self, node, worker, core):
        return WithSbd(self, node, core) if worker == "stonithd" else core

    @property
    def now(self):
        return self.scenario.world.agenda.now_us // 1_000

    def play(self, commands):
        outcome = self.scenario.run(commands + "\n")
        return "\n".join(line for block in outcome.blocks for line in block.actual)

    def lose_disk(self, *nodes):
        """The agent still succeeds for these nodes, without an effect. The disk is back after their reset."""
        for node in nodes:
            self.lost_at[node], self._faults[node] = self.now, SwitchFault("lies", node)
            self.scenario.world.switch.faults.append(self._faults[node])

    def _review_sbd(self):
        world = self.scenario.world
        for node, lost_at in list(self.lost_at.items()):
            if self.now >= max(lost_at, self.lease_ends.get(node, 0)) + self._reset_ms:
                del self.lost_at[node]
                world.switch.faults.remove(self._faults.pop(node))
                world.nodes[node].power_cycle("sbd")
                self.resets.append(node)
        world.agenda.after(100_000, self._review_sbd)

    def fence_by_hand(self, target, on):
        answers = []
        request = FenceNode(request_id="by hand", target=target, action="reboot", timeout_ms=60_000)
        Program("operator", self.scenario.cluster.process(on, "stonithd"), answers.append).send(request)
        return answers

    def status(self):
        return self.scenario.cluster.ask("n1", "stonithd", GetFencingStatus(request_id="s"), FencingStatus)


@pytest.mark.heavy
def test_no_node_is_reset_when_the_disk_fails_for_all():
    cluster = Cluster(reset_ms=FASTEST_MS)
    assert cluster.status().sbd_lease_obstacles == dict.fromkeys(cluster.names, "")
    cluster.lose_disk("n1", "n2", "n3")
    cluster.play("run 30 s\nkill n1 stonithd\nrun 15 s\nkill n2 ccm\nrun 15 s\nfreeze n3 heartbeat\nrun 15 s")
    assert [each.node for each in cluster.status().findings if "cannot read the disk of" in each.what] == cluster.names
    cluster.play("delete //primitive[@id='disk']\nrun 30 s\nexpect web on n3")
    assert cluster.resets == []


@pytest.mark.heavy
def test_nodes_without_the_disk_outlast_the_loss_of_a_peer():
    cluster = Cluster(reset_ms=FASTEST_MS, world="deadtime=20")
    cluster.lose_disk("n1", "n3")
    cluster.play("run 15 s\npower off n2\nrun 100 s\nexpect web on n3")
    assert cluster.resets == []


FAULTS = {
    "partition": lambda cluster, node: cluster.play("\n".join(f"cut {node} {n}" for n in cluster.names if n != node)),
    "ccm given up": lambda cluster, node: cluster.play(f"rmd of {node} gives ccm up"),
    "cib given up": lambda cluster, node: cluster.play(f"rmd of {node} gives cib up"),
    "frozen corosync": lambda cluster, node: cluster.play(f"freeze {node} corosync"),
    "failed stop": lambda cluster, node: cluster.play(f"agent web fails on stop on {node}\nset standby=on on {node}"),
    "by hand": lambda cluster, node: cluster.fence_by_hand(node, on="n2"),
    "by hand on itself": lambda cluster, node: cluster.fence_by_hand(node, on=node),
}  # fmt: skip


def recover(cluster, fault, node):
    cluster.scenario.world.nodes[node].boot_us = 600_000_000
    cluster.lose_disk(node)
    cluster.play("run 30 s")
    assert cluster.resets == []
    FAULTS[fault](cluster, node)
    cluster.play("run 80 s\nexpect web on n2")
    assert cluster.resets == [node]


@pytest.mark.heavy
@pytest.mark.parametrize("node", ["n1", "n3"], ids=["the DC", "another node"])
@pytest.mark.parametrize("fault", FAULTS)
def test_a_node_without_the_disk_is_reset_before_its_service_starts_elsewhere(fault, node):
    recover(Cluster(first=node, options="no-quorum-policy=freeze"), fault, node)


@pytest.mark.heavy
@pytest.mark.parametrize("fault", ["partition", "failed stop", "by hand"])
@pytest.mark.parametrize("world", ["", "qdevice=yes"], ids=["two_node", "quorum device"])
def test_the_same_holds_for_a_pair(world, fault):
    cluster = Cluster(2, first="n1", world=world, options="no-quorum-policy=freeze")
    cluster.scenario.world.switch.faults.append(SwitchFault("fails", "n2"))  # n1 cannot write its message
    if world and fault == "partition":
        cluster.play("qnetd is unreachable for n1")
    recover(cluster, fault, "n1")


@pytest.mark.heavy_repeats
@pytest.mark.parametrize("fault", ["partition", "failed stop"])
def test_without_the_wait_the_service_runs_twice(fault, monkeypatch):
    monkeypatch.setattr(SbdExpiry, "limit_ms", lambda self, success: 0)
    with pytest.raises(ScenarioError, match="single instance"):
        recover(Cluster(options="no-quorum-policy=freeze"), fault, "n3")


def test_a_fencing_succeeds_when_its_target_has_rebooted_and_rejoined_before_the_wait_is_over():
    cluster = Cluster()
    cluster.scenario.world.nodes["n2"].boot_us = 5_000_000
    answers = cluster.fence_by_hand("n2", on="n1")
    cluster.play("run 20 s")
    assert [(each.ok, each.is_back) for each in answers if isinstance(each, Fenced)] == [(True, True)]


@pytest.mark.heavy
def test_a_fencing_fails_when_its_target_rejoins_without_a_reboot():
    cluster = Cluster(options="no-quorum-policy=freeze")
    cluster.lose_disk("n3")
    trace = cluster.play("cut n3 n1\ncut n3 n2\nrun 6 s\nheal\nrun 60 s\nexpect web on n3")
    assert "n3 is a member again, and has not rebooted" in trace
    assert cluster.resets == []


@pytest.mark.heavy
def test_a_minority_cannot_fence_a_node_that_has_a_lease():
    cluster = Cluster()
    cluster.lose_disk("n3")
    cluster.scenario.world.switch.faults.append(SwitchFault("fails", "n1"))
    cluster.play("cut n1 n2\ncut n1 n3\nrun 10 s")
    answers = cluster.fence_by_hand("n3", on="n1")
    cluster.play("run 60 s\nexpect web on n3")
    assert [(each.ok, "without quorum" in each.reason) for each in answers] == [(False, True)]


@pytest.mark.heavy
@pytest.mark.parametrize(
    "seed",
    [0, *(pytest.param(seed, marks=pytest.mark.release) for seed in range(1, 12))],  # the gate has one seed
)
def test_random_faults_never_make_the_service_run_twice(seed):
    chance = Random(seed)
    cluster = Cluster(chance.choice((3, 4)), world=f"seed={seed}", options="no-quorum-policy=freeze")
    world = cluster.scenario.world
    cluster.play("allow restarts")
    for _ in range(25):
        node, other = chance.sample(cluster.names, 2)
        worker = chance.choice(("stonithd", "stonithd", "ccm", "heartbeat", "crmd"))
        if node not in cluster.lost_at and world.nodes[node].powered and chance.random() < 0.7:
            cluster.lose_disk(node)
        if (fault := chance.choice(("partition", "cut", "heal", "heal", "kill", "freeze", "fence"))) == "partition":
            FAULTS[fault](cluster, node)
        elif fault in ("cut", "heal"):
            cluster.play(f"cut {node} {other}" if fault == "cut" else "heal")
        elif fault != "fence":
            cluster.play(f"{fault} {node} {worker}")
        elif "stonithd" in world.nodes[other].processes:
            cluster.fence_by_hand(node, on=other)
        cluster.play(f"run {chance.choice((300, 2_000, 8_000, 20_000, 40_000))} ms")
    cluster.play("heal\nrun 150 s")
    assert sum(node.agents.may_be_active("web") for node in world.nodes.values()) == 1


@pytest.mark.parametrize(
    ("count", "line"), [(2, "the stop of n2 gets n1 reset"), (3, "if the stop of n2 costs quorum, it gets n1 reset")]
)
def test_a_stop_logs_the_reset_that_it_causes(count, line):
    cluster = Cluster(count, first="n1", reset_ms=FASTEST_MS)
    cluster.lose_disk("n1")
    assert line in cluster.play("allow restarts\nrun 3 s\nshut down n2\nrun 25 s")
    assert cluster.resets == (["n1"] if count == 2 else [])
