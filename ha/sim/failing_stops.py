# SPDX-License-Identifier: GPL-2.0-or-later
"""The swarm's runs in which a resource's stop fails on some nodes, and fails again after every boot.

A constraint draws the resource to such a node, while workers die, and single nodes or all of them lose power.
Until the repair, the resource may get each node fenced only once.
"""

from __future__ import annotations

from collections import Counter

from ha.cib.language.history import NOT_CONFIGURED
from ha.sim.agents import FAILED, Misbehaviour
from ha.sim.configuration import to_xml
from ha.sim.faults import WORKERS
from ha.sim.swarm import Swarm
from ha.sim.world import Violation

NO_LOOP = "no loop of fencings"
"""The name of the guarantee that these runs add."""
FENCED = "off (fenced)"
"""The trace text of a machine that the power switch has switched off."""
CYCLE_MS = 70_000
"""Enough for a start and a stop that both hang, the fencing and the next boot."""


class FailingStops(Swarm):
    def _inject_faults(self) -> None:
        chance, names = self.context.chance, list(self.world.nodes)
        resource = chance.choice(self.resources)
        broken = chance.sample(names, chance.choice((1, 1, 1, 2, len(names))))
        for node in broken:
            self._break(resource, node)
        drawn = [f"location drawn {resource} {chance.choice(('inf', '2000'))}: {broken[0]}"]
        written = self.cluster.configure(names[0], to_xml(drawn))
        assert written.outcome == "committed", f"{drawn} is refused: {written.reason}"
        for node in set(broken).intersection(self.cluster.places().get(resource, ())):
            self.world.nodes[node].agents.break_resource(resource)
        needed: Counter[str] = Counter(broken)
        for _ in range(self.plan.faults):
            self.world.run_for(chance.randint(1, chance.choice((200, 3_000, CYCLE_MS))))
            needed.update(self._disturb())
            self.world.run_for(CYCLE_MS)
            self._check_fencings(needed)
        self.cluster.behave()
        self._settle(resources=False)
        self.cluster.clean_up(resource, names[0], only_failed=True)

    def _break(self, resource: str, node: str) -> None:
        """Make the stop fail on the node, and with it the start, the start and the probe, or nothing else."""
        chance = self.context.chance
        rc = chance.choice((FAILED, FAILED, NOT_CONFIGURED))
        for operation in ("stop", *chance.choice(((), ("start",), ("start",), ("start", "monitor")))):
            rule = Misbehaviour("hangs" if chance.random() < 0.2 else "fails", resource, operation, node, rc=rc)
            self.cluster.misbehave(rule)

    def _disturb(self) -> list[str]:
        """Inject a fault that could make the cluster forget a failed stop. Return the nodes that it may get fenced."""
        chance, nodes = self.context.chance, self.world.nodes
        kind = chance.choice(("worker", "node", "node", "cluster"))
        if kind == "worker":
            chance.choice(WORKERS)(self.context)
            return []
        lost = [self.context.node().name] if kind == "node" else list(nodes)
        for name in lost:
            self.cluster.power_off(name)
        self.world.run_for(chance.choice((100, 5_000)))
        self.cluster.start(lost)
        return lost

    def _check_fencings(self, needed: Counter[str]) -> None:
        fencings = Counter(line.source for line in self.world.trace if line.text == FENCED)
        for node in fencings - needed:
            raise Violation(NO_LOOP, f"{node} was fenced {fencings[node]} times, and needed at most {needed[node]}")
