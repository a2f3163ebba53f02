# SPDX-License-Identifier: GPL-2.0-or-later
"""The records of a rehearsal's report. They are also its JSON."""

from __future__ import annotations

from typing import Literal

from msgspec import Struct

from ha.client.problems import Problem

Result = Literal["moved", "restarted", "promoted", "reduced", "started", "stopped", "demoted", "blocked"]
"""What becomes of a resource:

moved      it runs on other nodes
restarted  it is stopped and started on the same nodes
promoted   another instance is promoted
reduced    a clone has fewer instances
started    it did not run before
stopped    it runs nowhere
demoted    a promotable clone runs, but no instance is promoted
blocked    recovery waits for an operator, for example because a node cannot be fenced
"""

DOWN: tuple[Result, ...] = ("stopped", "demoted", "blocked")
"""The results after which a resource does not serve."""


class Placement(Struct, frozen=True):
    """Where a primitive runs before any failure. All instances of a cloned primitive are one entry."""

    resource: str
    parents: tuple[str, ...]
    """The groups, clones and bundles that contain it, the outermost first."""
    nodes: tuple[str, ...]
    promoted: tuple[str, ...] = ()
    is_cloned: bool = False
    is_fence_device: bool = False
    is_replica: bool = False
    """It is the container, the address or the connection of one of a bundle's several replicas."""


class Recovery(Struct, frozen=True):
    """The time from the failure to the end of the last action, along the longest chain of actions."""

    bound_ms: int
    """The sum of the next three, if every action takes its whole timeout."""
    detection_ms: int
    fencing_ms: int
    """Fencing, or the wait that replaces it: the watchdog's timeout or takeover-grace."""
    actions_ms: int
    measured_ms: int | None = None
    """The longest chain of actions by their last measured durations, without detection and fencing. None if none of
    them was measured."""
    is_partly_measured: bool = False
    """`measured_ms` lacks actions of which the CIB has no duration."""


class Outcome(Struct, frozen=True, kw_only=True):
    """What one failure does to one primitive."""

    resource: str
    result: Result
    before: tuple[str, ...]
    after: tuple[str, ...]
    promoted_before: tuple[str, ...] = ()
    promoted_after: tuple[str, ...] = ()
    is_problem: bool = False
    """True if the resource is down, unless it is a fence device that only a lost node could run."""
    reasons: tuple[Problem, ...] = ()
    recovery: Recovery | None = None
    """None if it does not come back, or needs no action."""


class Case(Struct, frozen=True, kw_only=True):
    """One failure and its consequences."""

    name: str
    """For example "lose n1", "lose n1, n2" or "fail web on n1"."""
    kind: Literal["lose", "fail"]
    nodes: tuple[str, ...]
    """The lost nodes, or the node on which the resource fails."""
    resource: str = ""
    """The primitive that fails."""
    has_quorum: bool = True
    fenced: tuple[str, ...] = ()
    unfenceable: dict[str, Problem] = {}
    """The nodes that would have to be fenced, and why each cannot be."""
    notes: tuple[str, ...] = ()
    """Sentences about the whole case: quorum, fencing, the DC."""
    outcomes: tuple[Outcome, ...] = ()
    """Only the resources that are affected."""
    recovery: Recovery | None = None
    """The recovery time of the resource that takes longest."""
    is_problem: bool = False
    """One of the outcomes is a problem, a node cannot be fenced, or the cluster does not converge."""


class Survival(Struct, frozen=True):
    """What `node` does if it loses `peer`. Its fields are part of the JSON of `ha fencing status`."""

    node: str
    peer: str
    keeps_resources: bool
    """It keeps them while the peer is not fenced. Otherwise no-quorum-policy applies."""
    race_delay_ms: int
    """How long it waits before it fences, if it was not the DC and no priority decides."""


class Violation(Problem, frozen=True, kw_only=True):
    """One way in which a case fails an `expect` line."""

    case: str
    resource: str
    """Empty if the violation is about a node."""


class ExpectationResult(Struct, frozen=True, kw_only=True):
    """An `expect` line and its verdict."""

    place: str
    """The file and the line."""
    lose: tuple[str, ...]
    running: tuple[str, ...]
    within_ms: int | None
    passed: bool
    violations: tuple[Violation, ...]


class Report(Struct, frozen=True, kw_only=True):
    """The answer of `ha rehearse`."""

    passed: bool
    """All `expect` lines hold or, without any, no loss of a single node is a problem. False also if the cluster
    cannot start any resource."""
    nodes: tuple[str, ...]
    """The cluster nodes and remote nodes that are online before any failure."""
    resources: tuple[Placement, ...]
    assumptions: tuple[str, ...]
    """What the rehearsal could not know, and took for granted."""
    warnings: tuple[str, ...]
    cases: tuple[Case, ...]
    expectations: tuple[ExpectationResult, ...]
    problems: tuple[Problem, ...] = ()
    """The warnings with their codes."""
