# SPDX-License-Identifier: GPL-2.0-or-later
"""Checkers of what the swarm's configuration asks for, by the agents' truth. One copy is not all that keeps data whole.

Each looks at one node: of another the cluster cannot know what has just become of it. And none minds a cluster in
which something may be unmanaged or blocked: around that Pacemaker's scheduler does not keep the order, nor does ours.
"""

from __future__ import annotations

from ha.sim.agents import AgentCall, AgentOutcome
from ha.sim.faults import Trouble
from ha.sim.node import Node
from ha.sim.plan import REPLICA, Plan
from ha.sim.turmoil import ON_THE_PROMOTED
from ha.sim.world import Violation, Watcher


def constraints_of(plan: Plan, trouble: Trouble) -> list[Watcher]:
    """As `ha.sim.stack.swarm_configuration` has them."""
    if any("on-fail=block" in line for line in plan.variations):
        return []
    found: list[Watcher] = [Apart(trouble, "db", "web")]
    if plan.chained:
        found += [InOrder(trouble, "ip", "fs"), InOrder(trouble, "fs", "web")]
    if set(ON_THE_PROMOTED) <= set(plan.variations):  # by the order alone, the group stays when the role moves
        found.append(InOrder(trouble, REPLICA, "ip", up="promote", down="demote"))
    return found


class InOrder(Watcher):
    """`then` does not start while `first` is on its way `up` or `down`, which is not taken from under it either."""

    def __init__(self, trouble: Trouble, first: str, then: str, up: str = "start", down: str = "stop") -> None:
        self.unmanaged = trouble.unmanaged
        self.first, self.then, self.up, self.down = first, then, up, down
        self._stuck: set[str] = set()
        """Nodes where the last stop of `then` has failed: one that has to leave goes on all the same."""

    def agent_begins(self, node: Node, call: AgentCall) -> None:
        if self.unmanaged or not self._is_up(node):
            return
        action, agents = (call.operation, call.resource_id), node.agents
        if action == ("start", self.then):
            for other, _ in agents.running.values():
                if other.resource_id == self.first and other.operation in (self.up, self.down):
                    raise Violation(
                        "order", f"{self.then} starts on {node.name} during a {other.operation} of {self.first}"
                    )
        elif action == (self.down, self.first) and agents.may_be_active(self.then) and node.name not in self._stuck:
            raise Violation("order", f"{self.down} of {self.first} on {node.name}, where {self.then} is active")

    def _is_up(self, node: Node) -> bool:
        return (node.agents.may_be_promoted if self.up == "promote" else node.agents.may_be_active)(self.first)

    def agent_ended(self, node: Node, call: AgentCall, outcome: AgentOutcome) -> None:
        if (call.operation, call.resource_id) == ("stop", self.then):
            self._stuck = self._stuck | {node.name} if outcome.rc else self._stuck - {node.name}


class Apart(Watcher):
    """Neither starts where the other is active."""

    def __init__(self, trouble: Trouble, one: str, other: str) -> None:
        self.unmanaged = trouble.unmanaged
        self.others = {one: other, other: one}

    def agent_begins(self, node: Node, call: AgentCall) -> None:
        other = self.others.get(call.resource_id)
        is_beside = call.operation == "start" and other is not None and node.agents.may_be_active(other)
        if is_beside and not self.unmanaged:
            raise Violation("order", f"{call.resource_id} starts on {node.name} beside {other}")
