# SPDX-License-Identifier: GPL-2.0-or-later
"""What a node has pledged to stop when it is cut off, where there is no fencing (P1). Ours, not Pacemaker's.

The DC writes it into the node_state while it has quorum, of what every member has in its CIB. Without quorum a node
leaves running only what both its pledge and its CIB allow. The crmd's side, and the whole argument, is
`ha.crm.core.pledges`.
"""

from __future__ import annotations

from ha.cib.model.values import is_true
from ha.pe.model.element import Element, children

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

ATTRIBUTES = POLICY, MAINTENANCE, UNMANAGED = "pledged_policy", "pledged_maintenance", "pledged_unmanaged"
POLICIES = ("stop", "freeze", "ignore")
"""Each leaves more running than the one before. The other values of no-quorum-policy count as the first."""


class Pledge:
    """To stop all but the `unmanaged` primitives, as far as the `policy` has it, unless in `maintenance`."""

    __slots__ = ("maintenance", "policy", "unmanaged")  # no NamedTuple: commands that start often do without `typing`

    def __init__(
        self, policy: str = POLICIES[0], maintenance: bool = False, unmanaged: frozenset[str] = frozenset()
    ) -> None:
        self.policy, self.maintenance, self.unmanaged = policy, maintenance, unmanaged

    def _values(self) -> tuple[str, bool, frozenset[str]]:
        return self.policy, self.maintenance, self.unmanaged

    def __eq__(self, other: object) -> bool:
        return isinstance(other, Pledge) and self._values() == other._values()

    def __hash__(self) -> int:
        return hash(self._values())

    @property
    def binds(self) -> bool:
        """Whether others count on any stop."""
        return self.policy == POLICIES[0] and not self.maintenance

    def attributes(self) -> dict[str, str]:
        """Of a node_state; "" is as good as none."""
        names = " ".join(sorted(self.unmanaged))
        return {POLICY: self.policy, MAINTENANCE: "true" if self.maintenance else "", UNMANAGED: names}


def read_pledge(attribute: Callable[[str], str | None]) -> Pledge | None:
    """By the attributes of a node_state."""
    policy = attribute(POLICY)
    if policy is None or policy not in POLICIES:
        return None
    return Pledge(policy, is_true(attribute(MAINTENANCE)), frozenset((attribute(UNMANAGED) or "").split()))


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
