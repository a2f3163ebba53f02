# SPDX-License-Identifier: GPL-2.0-or-later
"""Checkers of what the swarm's configuration asks for, by the agents' truth. One copy is not all that keeps data whole.

Each looks at one node: of another the cluster cannot know what has just become of it. And none minds a cluster in
which something may be unmanaged or blocked: around that Pacemaker's scheduler does not keep the order, nor does ours.
"""

from __future__ import annotations

from abc import abstractmethod

from ha.sim.agents import AgentCall, AgentOutcome, Agents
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


class Constraint(Watcher):
    def __init__(self, trouble: Trouble) -> None:
        self._unmanaged = trouble.unmanaged
        self._may_be_blocked = False

    def agent_begins(self, node: Node, call: AgentCall) -> None:
        if not (self._unmanaged or self._may_be_blocked) and (wrong := self.judge(node.agents, call)):
            raise Violation("order", f"{call.operation} of {call.resource_id} on {node.name} {wrong}")

    def agent_ended(self, node: Node, call: AgentCall, outcome: AgentOutcome) -> None:
        self._may_be_blocked |= call.operation == "stop" and outcome.rc != 0

    @abstractmethod
    def judge(self, agents: Agents, call: AgentCall) -> str:
        """What is wrong with beginning it now; "" for nothing."""


class InOrder(Constraint):
    """`then` does not start while `first` is on its way `up` or `down`, which is not taken from under it either."""

    def __init__(self, trouble: Trouble, first: str, then: str, up: str = "start", down: str = "stop") -> None:
        super().__init__(trouble)
        self.first, self.then, self.up, self.down = first, then, up, down

    def judge(self, agents: Agents, call: AgentCall) -> str:
        is_up = agents.may_be_promoted(self.first) if self.up == "promote" else agents.may_be_active(self.first)
        action = (call.operation, call.resource_id)
        if is_up and action == ("start", self.then):
            for other, _ in agents.running.values():
                if other.resource_id == self.first and other.operation in (self.up, self.down):
                    return f"during a {other.operation} of {self.first}"
        if is_up and action == (self.down, self.first) and agents.may_be_active(self.then):
            return f"under {self.then}"
        return ""


class Apart(Constraint):
    """Neither starts where the other is active."""

    def __init__(self, trouble: Trouble, one: str, other: str) -> None:
        super().__init__(trouble)
        self.others = {one: other, other: one}

    def judge(self, agents: Agents, call: AgentCall) -> str:
        other = self.others.get(call.resource_id, "")
        return f"beside {other}" if call.operation == "start" and agents.may_be_active(other) else ""
