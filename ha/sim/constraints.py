# SPDX-License-Identifier: GPL-2.0-or-later
"""Checks that agents are called in accordance with the swarm's ordering and colocation constraints.

Each checker compares resources on one node only, because the cluster cannot know what has just happened on another. The
checks are off once a resource may be unmanaged or blocked: like Pacemaker's, the scheduler then does not keep the
order.
"""

from __future__ import annotations

from abc import abstractmethod

from ha.sim.agents import AgentCall, AgentOutcome, Agents
from ha.sim.computer import Computer
from ha.sim.faults import FaultContext
from ha.sim.plan import REPLICA, Plan
from ha.sim.targeted_faults import ON_THE_PROMOTED
from ha.sim.world import Violation, Watcher


def constraints_of(plan: Plan, context: FaultContext) -> list[Watcher]:
    """Return the checkers for the constraints in `ha.sim.stack.swarm_configuration`."""
    if any("on-fail=block" in line for line in plan.variations):
        return []
    found: list[Watcher] = [Apart(context, "db", "web")]
    if plan.chained:
        found += [InOrder(context, "ip", "fs"), InOrder(context, "fs", "web")]
    if set(ON_THE_PROMOTED) <= set(plan.variations):  # without the colocation, the group stays when the role moves
        found.append(InOrder(context, REPLICA, "ip", up="promote", down="demote"))
    return found


class Constraint(Watcher):
    def __init__(self, context: FaultContext) -> None:
        self._unmanaged = context.unmanaged
        self._may_be_blocked = False

    def agent_begins(self, node: Computer, call: AgentCall) -> None:
        if not (self._unmanaged or self._may_be_blocked) and (wrong := self.violation(node.agents, call)):
            raise Violation("order", f"{call.operation} of {call.resource_id} on {node.name} {wrong}")

    def agent_ended(self, node: Computer, call: AgentCall, outcome: AgentOutcome) -> None:
        self._may_be_blocked |= call.operation == "stop" and outcome.rc != 0

    @abstractmethod
    def violation(self, agents: Agents, call: AgentCall) -> str:
        """Return how starting this call now would violate the constraint, or "" if it would not."""


class InOrder(Constraint):
    """Checks an ordering constraint.

    `then` must not start during an `up` or `down` operation of `first`, and `down` must not begin while `then` is
    active.
    """

    def __init__(self, context: FaultContext, first: str, then: str, up: str = "start", down: str = "stop") -> None:
        super().__init__(context)
        self.first, self.then, self.up, self.down = first, then, up, down

    def violation(self, agents: Agents, call: AgentCall) -> str:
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
    """Checks an anti-colocation: neither resource starts on a node where the other is active."""

    def __init__(self, context: FaultContext, one: str, other: str) -> None:
        super().__init__(context)
        self.others = {one: other, other: one}

    def violation(self, agents: Agents, call: AgentCall) -> str:
        other = self.others.get(call.resource_id, "")
        return f"beside {other}" if call.operation == "start" and agents.may_be_active(other) else ""
