# SPDX-License-Identifier: GPL-2.0-or-later
"""The records of a rehearsed failure. They are also a part of the JSON of `ha rehearse`."""

from __future__ import annotations

from typing import Literal

from msgspec import Struct

from ha.client.forecast.record import Result
from ha.client.problems import Problem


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
    """One of the outcomes is a problem, a node cannot be fenced, a link is down, or the cluster does not converge."""
