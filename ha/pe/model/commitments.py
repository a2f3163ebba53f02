# SPDX-License-Identifier: GPL-2.0-or-later
"""Stop commitments: what each node will stop if it loses quorum while fencing is disabled. An extension.

Problem. A configuration change, such as entering maintenance, can reach only one side of a network partition. The
minority might then keep a resource running that the majority assumes is stopped: a split brain.

Rule. While it has quorum, the DC records each member's commitment in its node_state. Without quorum, a node keeps a
resource running only if both its commitment and its CIB allow it. `ha.crm.core` has the DC's side.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable

import msgspec

from ha.cib.language.element import Element, children
from ha.cib.language.values import integer, is_true

ATTRIBUTES = ("pledged_policy", "pledged_maintenance", "pledged_unmanaged", "pledged_ms", "pledged_with_fencing")
POLICY, MAINTENANCE, UNMANAGED, STOPS_MS, WITH_FENCING = ATTRIBUTES
POLICIES = ("stop", "freeze", "ignore")
"""The values of no-quorum-policy, from strictest to most lenient. All other values count as "stop"."""


class StopCommitment(msgspec.Struct, frozen=True):
    """A node's commitment to stop its resources when it loses quorum."""

    policy: str = POLICIES[0]
    """The node's no-quorum-policy. Only "stop" commits it to stopping anything."""
    maintenance: bool = False
    """The node is in maintenance, so it will stop nothing."""
    unmanaged: frozenset[str] = frozenset()
    """The ids of the primitives that the node will leave running."""
    stops_ms: int = 0
    """The longest time that the stops can take."""
    with_fencing: bool = False
    """The commitment was recorded while fencing was enabled, and takes effect only when fencing is disabled."""

    @property
    def binds(self) -> bool:
        """True if the node has committed to stopping resources, so that other nodes may rely on those stops."""
        return self.policy == POLICIES[0] and not self.maintenance

    def stops(self, primitive_id: str) -> bool:
        return self.binds and primitive_id not in self.unmanaged

    def covers(self, other: StopCommitment) -> bool:
        """Return True if this commitment leaves running at least everything that `other` leaves running."""
        is_as_mild = POLICIES.index(self.policy) >= POLICIES.index(other.policy)
        return is_as_mild and self.maintenance >= other.maintenance and self.unmanaged >= other.unmanaged

    def attributes(self) -> dict[str, str]:
        """Return the node_state attributes that store this commitment. An empty value counts as absent."""
        return {
            POLICY: self.policy,
            MAINTENANCE: "true" if self.maintenance else "",
            UNMANAGED: " ".join(sorted(self.unmanaged)),
            STOPS_MS: str(self.stops_ms or ""),
            WITH_FENCING: "true" if self.with_fencing else "",
        }


def read_commitment(attribute: Callable[[str], str | None]) -> StopCommitment | None:
    """Return the stop commitment stored in a node_state, or None. `attribute` looks up the element's attributes."""
    policy = attribute(POLICY)
    if policy is None or policy not in POLICIES:
        return None
    return StopCommitment(
        policy,
        is_true(attribute(MAINTENANCE)),
        frozenset((attribute(UNMANAGED) or "").split()),
        max(0, integer(attribute(STOPS_MS)) or 0),
        is_true(attribute(WITH_FENCING)),
    )


def in_force(commitments: dict[str, StopCommitment], fencing_enabled: bool) -> dict[str, StopCommitment]:
    """Return the stop commitments that apply to a partition without quorum.

    All apply, unless both the CIB and every commitment have fencing enabled. Then none does, as the partition will be
    fenced.
    """
    return (
        {} if fencing_enabled and all(commitment.with_fencing for commitment in commitments.values()) else commitments
    )


def read_commitments(status: Element | None) -> dict[str, StopCommitment]:
    """Return the stop commitments of the reachable members in the status section, by node id."""
    commitments: dict[str, StopCommitment] = {}
    for state in children(status, "node_state") if status is not None else ():
        commitment = read_commitment(state.get)
        if commitment is not None and is_true(state.get("in_ccm")) and not state.get("awaited"):
            commitments[state.get("id") or ""] = commitment
    return commitments


def strictest_policy(configured: str, commitments: Iterable[StopCommitment]) -> str:
    """Return the no-quorum-policy to apply: the strictest of the configured one and those in the stop commitments.

    Commitments can differ from each other if a node has been away for a long time.
    """
    allowed = min(POLICIES.index(commitment.policy) for commitment in commitments)
    return POLICIES[allowed] if configured in POLICIES[allowed:] else configured
