# SPDX-License-Identifier: GPL-2.0-or-later
"""In a pair with an arbiter, the node that ran last breaks. After its repair, it starts out of its peer's reach.

Usually an operator has let the peer go on meanwhile. The operator's confirmations are all true.
"""

from __future__ import annotations

from collections.abc import Callable

from ha.ccm.msg import GetMembership, MembershipEvent, View
from ha.sim import worker_faults
from ha.sim.cluster import OperatorError
from ha.sim.disaster import take_back
from ha.sim.faults import FaultContext
from ha.sim.pairs.guarantees import TakeoverNeedsProof
from ha.sim.pairs.setup import NODES
from ha.sim.plan import Plan

RESOURCE = "ip"
"""A resource of `ha.sim.stack.swarm_configuration` that a single node can always run."""
LIMIT_MS = 120_000
"""More than a shutdown or a takeover needs with the delays and the watchdog timeout of any plan."""
STEP_MS = 3_000
"""Enough for an election, and for the disk to have the result."""
MAX_WORKER_FAULTS = 3


class RepairedNode:
    """`confirm` is `ha fencing confirm`."""

    def __init__(
        self, context: FaultContext, plan: Plan, proofs: TakeoverNeedsProof, confirm: Callable[[str], None]
    ) -> None:
        assert plan.pair is not None
        self._plan, self._pair, self._proofs, self._confirm = plan, plan.pair, proofs, confirm
        self._cluster, self._world, self._chance = context.cluster, context.cluster.world, context.chance
        # A ping node gives quorum only to the senior member.
        names = self._view(NODES[0]).names() if plan.tie_breaker == "ping" else self._chance.sample(NODES, 2)
        self._last, self._peer = names

    def run(self) -> None:
        """Run until both nodes are in the node list, and can be started. Raises Violation and OperatorError."""
        self._take_down(self._peer)
        self._await_resource(self._last)
        self._take_down(self._last)
        self._world.watch(self._proofs)
        if self._chance.random() < 0.75:
            self._let_peer_go_on()
            is_deleted = self._last not in self._view(self._peer).votes
            self._start_out_of_reach()
            if is_deleted:
                self._add_again()
        else:
            self._start_out_of_reach()
            if not (self._pair.fences_absent_peer and self._pair.device):
                self._confirm(self._peer)
            self._await_resource(self._last)

    def _take_down(self, name: str) -> None:
        """Cut a node's power, perhaps after a clean stop."""
        if self._chance.random() < 0.5:
            self._cluster.shut_down(name)
            self._await(lambda: not self._world.nodes[name].processes, f"{name} does not stop")
        self._cluster.power_off(name)

    def _let_peer_go_on(self) -> None:
        self._cluster.start([self._peer])
        self._world.run_for(self._plan.initdead_ms + STEP_MS)
        if not self._view(self._peer).quorate:
            self._proofs.confirm(self._last)
            answer = self._cluster.go_on_without([self._last], self._peer)
            self._world.log(self._peer, "operator", f"go on without {self._last}: {answer}")
        self._await_resource(self._peer)
        self._world.run_for(self._pair.longest_wait_ms(self._last))  # a confirmation does not cancel a delayed fencing

    def _start_out_of_reach(self) -> None:
        """Boot the node, and watch it for longer than a fencing or the wait for a watchdog takes."""
        world, chance, node = self._world, self._chance, self._world.nodes[self._last]
        self._cluster.cut(self._last, self._peer)
        if chance.random() < 0.6:
            world.register.unreachable = {self._peer}  # a quorum device then votes for the repaired node
        self._cluster.start([self._last])
        world.run_for(self._plan.initdead_ms)
        for _ in range(chance.randint(0, MAX_WORKER_FAULTS)):
            world.run_for(chance.randrange(500, 2 * STEP_MS))
            workers = sorted(set(node.processes) - {"rmd"})
            if workers and chance.random() < 0.8:
                self._cluster.kill(self._last, chance.choice(workers))
            elif workers:
                worker_faults.reload(self._cluster, node)
        fencing_ms = self._pair.longest_wait_ms(self._peer, after_restart=True) + 2 * self._plan.watchdog_ms
        world.run_for(fencing_ms + world.nodes[self._peer].boot_us // 1_000 + self._plan.initdead_ms + STEP_MS)

    def _add_again(self) -> None:
        """Do as the manual says: the deleted node must be down when a peer that it has fenced starts."""
        if not self._world.nodes[self._peer].powered:
            self._cluster.power_off(self._last)
            self._cluster.start([self._peer])
            self._proofs.confirm(self._last)
        self._cluster.heal()
        take_back(self._cluster, [self._last])

    def _await_resource(self, name: str) -> None:
        def runs_alone() -> bool:
            view = self._view(name)
            return view.quorate and view.names() == (name,) and self._cluster.places().get(RESOURCE) == [name]

        self._await(runs_alone, f"{name} does not go on alone")
        self._world.run_for(STEP_MS)

    def _await(self, condition: Callable[[], bool], failure: str) -> None:
        if not self._world.run_while(lambda: not condition(), LIMIT_MS, poll_ms=1_000):
            raise OperatorError(failure)

    def _view(self, name: str) -> View:
        view = self._cluster.ask(name, "ccm", GetMembership(), MembershipEvent).view
        if view is None:
            raise OperatorError(f"{name} is in no view")
        return view
