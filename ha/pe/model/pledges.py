# SPDX-License-Identifier: GPL-2.0-or-later
"""What a node has pledged to stop when it is cut off, where there is no fencing (P1). Ours, not Pacemaker's.

The DC writes it into the node_state while it has quorum, of what every member has in its CIB. Without quorum a node
leaves running only what both its pledge and its CIB allow. The crmd's side, and the whole argument, is
`ha.crm.core.pledges`.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable

import msgspec

from ha.cib.language.element import Element, children
from ha.cib.language.values import integer, is_true

ATTRIBUTES = ("pledged_policy", "pledged_maintenance", "pledged_unmanaged", "pledged_ms", "pledged_with_fencing")
POLICY, MAINTENANCE, UNMANAGED, STOPS_MS, WITH_FENCING = ATTRIBUTES
POLICIES = ("stop", "freeze", "ignore")
"""Each leaves more running than the one before. The other values of no-quorum-policy count as the first."""


class Pledge(msgspec.Struct, frozen=True):
    """To stop all but the `unmanaged` primitives, as far as the `policy` has it, unless in `maintenance`. That may
    take `stops_ms`. `with_fencing`: it counts only once fencing is disabled."""

    policy: str = POLICIES[0]
    maintenance: bool = False
    unmanaged: frozenset[str] = frozenset()
    stops_ms: int = 0
    with_fencing: bool = False

    @property
    def binds(self) -> bool:
        """Whether others count on any stop."""
        return self.policy == POLICIES[0] and not self.maintenance

    def stops(self, primitive_id: str) -> bool:
        return self.binds and primitive_id not in self.unmanaged

    def covers(self, other: Pledge) -> bool:
        """Whether it lets all run on that the other one does."""
        is_as_mild = POLICIES.index(self.policy) >= POLICIES.index(other.policy)
        return is_as_mild and self.maintenance >= other.maintenance and self.unmanaged >= other.unmanaged

    def attributes(self) -> dict[str, str]:
        """Of a node_state; "" is as good as none."""
        return {
            POLICY: self.policy,
            MAINTENANCE: "true" if self.maintenance else "",
            UNMANAGED: " ".join(sorted(self.unmanaged)),
            STOPS_MS: str(self.stops_ms or ""),
            WITH_FENCING: "true" if self.with_fencing else "",
        }


def read_pledge(attribute: Callable[[str], str | None]) -> Pledge | None:
    """By the attributes of a node_state."""
    policy = attribute(POLICY)
    if policy is None or policy not in POLICIES:
        return None
    return Pledge(
        policy,
        is_true(attribute(MAINTENANCE)),
        frozenset((attribute(UNMANAGED) or "").split()),
        max(0, integer(attribute(STOPS_MS)) or 0),
        is_true(attribute(WITH_FENCING)),
    )


def in_force(pledges: dict[str, Pledge], fencing_enabled: bool) -> dict[str, Pledge]:
    """Of a partition without quorum: all, or none if by them and by its CIB it is going to be fenced."""
    return {} if fencing_enabled and all(pledge.with_fencing for pledge in pledges.values()) else pledges


def pledges_within(status: Element | None) -> dict[str, Pledge]:
    """Of the nodes that are in reach, by id."""
    pledges: dict[str, Pledge] = {}
    for state in children(status, "node_state") if status is not None else ():
        pledge = read_pledge(state.get)
        if pledge is not None and is_true(state.get("in_ccm")) and not state.get("awaited"):
            pledges[state.get("id") or ""] = pledge
    return pledges


def policy_within(configured: str, pledges: Iterable[Pledge]) -> str:
    """The no-quorum-policy under these pledges. They differ where one has long been away: the strictest counts."""
    allowed = min(POLICIES.index(pledge.policy) for pledge in pledges)
    return POLICIES[allowed] if configured in POLICIES[allowed:] else configured
