# SPDX-License-Identifier: GPL-2.0-or-later
"""The records of `Status.losses`. They are also its JSON."""

from __future__ import annotations

from typing import Literal

from msgspec import Struct
from msgspec.structs import replace

from ha.client.problems import Problem

Result = Literal["moved", "restarted", "promoted", "reduced", "started", "stopped", "demoted", "blocked", "unknown"]
"""What becomes of a resource:

moved      it runs on other nodes
restarted  it is stopped and started on the same nodes
promoted   another instance is promoted
reduced    a clone has fewer instances
started    it did not run before
stopped    it runs nowhere
demoted    a promotable clone runs, but no instance is promoted
blocked    recovery waits for an operator, for example because a node cannot be fenced
unknown    it needs the promotion of an instance whose agent has set no promotion score, or a start that would fail
           according to an accepted warning
"""

DOWN: tuple[Result, ...] = ("stopped", "demoted", "blocked")
"""The results after which a resource does not serve."""

NO_FAILOVER, SUSPENDED, NEEDS_NODE = CODES = "no-failover", "failover-suspended", "failover-needs-node"
"""The codes of the warnings about a loss."""

MAX_EFFECTS = 50
"""The most resources that are listed for the loss of one node."""


class FailingStart(Struct, frozen=True):
    """A start that would fail, according to a warning of the status. See `ha.client.status.failing_starts`."""

    resource: str
    """The id of a primitive."""
    node: str
    """As `node_key` returns it."""
    warning: Problem
    is_accepted: bool = False
    """The operator has accepted the warning, which may mean that it is wrong."""


class Effect(Struct, frozen=True):
    """What the loss of a node does to one primitive."""

    resource: str
    result: Result
    service: str
    """The outermost group, clone or bundle that contains it, or the primitive itself."""
    nodes: tuple[str, ...] = ()
    """Where it runs afterwards."""
    promoted: tuple[str, ...] = ()
    """Where it is promoted afterwards."""
    is_problem: bool = False
    """It stays down, and its configuration does not bind it to the lost node."""
    reasons: tuple[Problem, ...] = ()
    """Why it stays down, or why that is not known."""


class NodeLoss(Struct, frozen=True):
    """What would happen if one online node failed now."""

    node: str
    survives: bool | None
    """Whether all services would run afterwards, except those that may run only there. None if that is not known."""
    effects: tuple[Effect, ...] = ()
    """The affected resources: first the problems, then the others that stay down."""
    omitted: int = 0
    """How many more resources are affected."""
    notes: tuple[str, ...] = ()
    """Sentences about quorum and fencing."""
    recovery_ms: int | None = None
    """The longest time until the last resource is back, by the timeouts. None if nothing has to be started."""
    is_current: bool = True
    """False if the cluster has changed since the rehearsal, and the next one is pending."""
    needs_fencing: bool = False
    """Nothing would be recovered, because fencing is disabled. The warning `no-fencing` is the only one about that."""

    def with_at_most(self, count: int) -> NodeLoss:
        """Return the record that lists only the first `count` effects."""
        return replace(self, effects=self.effects[:count], omitted=self.omitted + len(self.effects[count:]))
