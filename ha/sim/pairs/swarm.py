# SPDX-License-Identifier: GPL-2.0-or-later
"""Runs one seed with two nodes. The plan's profile says which faults it has:

all        those of `ha.sim.partial_failures` overlap, and a node is often lost together with its fence device
outages    the converged pair loses a node, and the other is checked closely (`ha.sim.pairs.outages`)
repaired   the node that ran last boots out of its peer's reach, with an arbiter (`ha.sim.pairs.repaired_node`)
"""

from __future__ import annotations

from ha.cib.model.tickets import is_granted, states_in
from ha.cib.msg import Write
from ha.sim import targeted_faults
from ha.sim.adapters.stonith import SBD_DISKS
from ha.sim.constraints import constraints_of
from ha.sim.guarantees import SingleInstance
from ha.sim.node import Node
from ha.sim.pairs.guarantees import TakeoverNeedsProof, peer_of
from ha.sim.pairs.outages import Outage, ticket_write
from ha.sim.pairs.repaired_node import RepairedNode
from ha.sim.pairs.setup import NODES, SBD_DISK, Pair
from ha.sim.partial_failures import PartialFailures
from ha.sim.plan import TICKET
from ha.sim.programs import Program
from ha.sim.verdicts import DEVICE_FAILURES, FAILURES
from ha.sim.world import Watcher
from ha.stonith.msg import ConfirmFenced

BOOT_US = (2_000_000, 20_000_000)
LAST_RUNNER_SHARE = 0.15
ALONE_MS = 15_000
"""How long a node that has booted alone is watched after its initdead."""
LEFTOVERS = ("//rsc_location[starts-with(@id, 'wish-')]", "//nvpair[@name='target-role']")


class SbdDaemons(Watcher):
    """Starts sbd on every machine that boots."""

    def powered_on(self, node: Node) -> None:
        node.host.memory[SBD_DISKS] = frozenset([SBD_DISK])


class Pairs(PartialFailures):
    @property
    def _pair(self) -> Pair:
        assert self.plan.pair is not None
        return self.plan.pair

    def prepare(self) -> None:
        self._watcher(SingleInstance).armed = not self._pair.may_run_twice
        self._proofs = TakeoverNeedsProof(self.world, has_fencing=self._pair.means != "none")
        if self._pair.needs_proof:
            self.world.watch(self._proofs)
        if self._pair.means == "sbd":
            self.world.watch(SbdDaemons())
        super().prepare()

    def _inject_faults(self) -> None:
        if self.plan.profile == "all":
            super()._inject_faults()
            return
        chance = self.context.chance
        self.world.watch(targeted_faults.NoSpinning(), *constraints_of(self.plan, self.context))
        for node in self.world.nodes.values():
            node.boot_us = chance.randrange(*BOOT_US)
        if self.plan.profile == "repaired":
            RepairedNode(self.context, self.plan, self._proofs, self._confirm).run()
            self._recover()
            return
        for _ in range(self.plan.faults):
            if self._pair.has_only_power and self._pair.needs_proof and chance.random() < LAST_RUNNER_SHARE:
                self._boot_last_runner()
                self._recover()
            else:
                outage = Outage(self.context, self.plan, self._pair, lambda: self._write_mark(chance), self._confirm)
                outage.run()
                self._recover()
                outage.end()
            self._check_writes()

    def _boot_last_runner(self) -> None:
        """Let a node run alone, and boot it behind a partition. An operator may have made its peer go on meanwhile."""
        cluster, world, chance = self.cluster, self.world, self.context.chance
        last, other = chance.sample(NODES, 2)
        cluster.power_off(other)
        world.run_for(self.plan.deadtime_ms + self._pair.longest_wait_ms(other) + 3_000)
        cluster.power_off(last)
        if chance.random() < 0.7:
            cluster.start([other])
            world.run_for(self.plan.initdead_ms + 3_000)
            if chance.random() < 0.7:
                self._proofs.confirm(last)
                world.log(other, "operator", f"go on without {last}: {cluster.go_on_without([last], other)}")
                world.run_for(3_000)
        cluster.cut(last, other)
        cluster.start([last])
        world.run_for(self.plan.initdead_ms + ALONE_MS)

    def _confirm(self, target: str) -> None:
        self._proofs.confirm(target)
        self.world.log(peer_of(target), "operator", f"confirm that {target} is down")
        request = ConfirmFenced(request_id=self.cluster.request_id(), target=target)
        Program("operator", self.cluster.process(peer_of(target), "stonithd"), lambda _: None).send(request)

    def _recover(self) -> None:
        """Repair everything, revert the changes of an outage, and converge."""
        for node in self.world.nodes.values():
            node.is_held_off = False
        self._repair()
        self._await_fence_agents()
        self._settle(resources=False)
        for xpath in filter(self._cib().xpath, LEFTOVERS):
            self._commit(Write(request_id=self.cluster.request_id(), operation="delete-all", xpath=xpath))
        if self._cib().xpath(FAILURES):
            self.cluster.clean_up("", NODES[0], only_failed=True)
        self._settle()

    def _take_nodes_back(self) -> None:
        """Also clean up a fence device whose start has failed during the long faults of the switch."""
        super()._take_nodes_back()
        if self._cib().xpath(DEVICE_FAILURES):
            self._await_fence_agents()
            self.cluster.clean_up("", NODES[0], only_failed=True)

    def _settle(self, *, resources: bool = True) -> None:
        """Also grant the ticket as booth would, because a pair forgets it when both nodes lose power."""
        if resources and self.plan.has_ticket:
            super()._settle(resources=False)
            if not is_granted(states_in(self._cib()).get(TICKET, {})):
                self._commit(ticket_write(self.cluster.request_id(), is_granted=True))
        super()._settle(resources=resources)

    def _commit(self, write: Write) -> None:
        written = self.cluster.write(NODES[0], write)
        assert written.outcome == "committed", f"{write.operation} is refused: {written.reason}"
