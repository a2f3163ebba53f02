# SPDX-License-Identifier: GPL-2.0-or-later
"""The swarm's runs in which nodes fail only halfway: disks, paths, workers and fence devices.

Problem. Such a fault does its harm by lasting, and the other runs heal everything soon after the last injection.

Rule. Every fault runs its whole course. The plan's profile says what else is checked:

    all       faults overlap, and the guarantees must hold
    spared    with watchdogs, faults come one at a time, and no node is reset unless the fault was its own
    disks     only disks and single workers fail, and no resource stops (`disk_checks`)
    held-up   a recovery ends in time while the fault of one member lasts (`progress`)

In all of them, the status must name a failing disk in time.
"""

from __future__ import annotations

from ha.cib.core import journal
from ha.sim import disk_checks, progress, worker_faults
from ha.sim.computer import Computer
from ha.sim.faults import WORKERS, FaultContext
from ha.sim.fencing_guarantees import MajorityIsSpared
from ha.sim.swarm import Swarm
from ha.sim.world import Violation, Watcher

FENCING_MS = 45_000
"""More than a fencing takes with the delays and the watchdog timeout of any plan."""


class NoNeedlessReset(Watcher):
    """Checks worker recovery under self-fencing: no node but the `victim` loses its power."""

    def __init__(self) -> None:
        self.victim = ""

    def powered_off(self, node: Computer) -> None:
        if node.name != self.victim:
            cause = f"a fault of {self.victim}" if self.victim else "the restart of a worker"
            raise Violation("worker recovery", f"the healthy node {node.name} is reset after {cause}")


class PartialFailures(Swarm):
    """Runs one seed whose plan has partial failures."""

    def prepare(self) -> None:
        self.world.watch(disk_checks.ClockSetter(self.world))
        if self.plan.pair is None or not self.plan.pair.may_fence_quorate_peer:
            self.world.watch(MajorityIsSpared(self.world))
        super().prepare()
        if self.configuration:
            disk_checks.NamedDisks(self.world).watch()

    def _inject_faults(self) -> None:
        match self.plan.profile:
            case "spared":
                self._strike_one_at_a_time()
            case "disks":
                disk_checks.fail_disks_only(self.context, self.plan.faults)
            case "held-up":
                self._hold_up_recoveries()
            case _:
                super()._inject_faults()
                self._let_faults_end()

    def _heal(self) -> None:
        """Also wait until cib has tried the repaired disks again, because it refuses changes until then."""
        self._repair()
        self.world.run_for(journal.MAX_RETRY_MS + 1_000)
        super()._heal()

    def _take_nodes_back(self) -> None:
        """Also delete a node that is only in the CIB, where an operator's late change of its attributes has put it.

        Clear failures too, because a failed start of a clone keeps one of its instances stopped.
        """
        if self.plan.newcomers:
            first, *_ = members = self.counted()
            for name in sorted(set(self.cluster.node_ids(first)) - set(members)):
                self.world.log(first, "operator", f"delete {name}: {self.cluster.change_nodes('delete', name, first)}")
                self._settle(resources=False)
        super()._take_nodes_back()
        if self.plan.promotions and self.plan.operators:
            self._settle(resources=False)
            self.cluster.clean_up("", self.counted()[0], only_failed=True)

    def _hold_up_recoveries(self) -> None:
        plan = self.plan
        fencing_ms = FENCING_MS if plan.fencing or (plan.watchdog_ms and plan.watchdogs_fence) else None
        for _ in range(2):
            progress.hold_up_a_recovery(self.context, deadtime_ms=plan.deadtime_ms, fencing_ms=fencing_ms)
            self._repair()
            self._settle()

    def _strike_one_at_a_time(self) -> None:
        context, check = self.context, NoNeedlessReset()
        self.world.watch(check)
        for _ in range(self.plan.faults):
            if context.chance.random() < 0.6:
                context.chance.choice((*WORKERS, worker_faults.reload_node, worker_faults.reload_node))(context)
            else:
                check.victim = context.node().name
                _take_away(context, check.victim)
            self._let_faults_end()
            self._repair()
            self._settle()
            check.victim = ""
        self.world.run_for(2 * self.plan.watchdog_ms)  # a lease that nothing renews shows only now


def _take_away(context: FaultContext, name: str) -> None:
    """Pause a node or its ccm, or cut its power, for a moment or for longer than its peers wait for its watchdog."""
    chance, cluster = context.chance, context.cluster
    node, lasts_ms = cluster.node(name), chance.randrange(100, chance.choice((4_000, 50_000)))
    match chance.choice(("pause", "pause", "power", "ccm")):
        case "pause":
            node.pause()
        case "power":
            node.power_off("pulled plug")
        case _:
            cluster.world.log(name, "operator", "starve ccm")
            cluster.process(name, "ccm").freeze()
    cluster.world.run_for(lasts_ms)
