# SPDX-License-Identifier: GPL-2.0-or-later
"""The nodes that are confirmed to be fenced. Every crmd keeps them, because it may be the next DC."""

from __future__ import annotations

from enum import Enum, auto

from ha.ccm.msg import ConfirmedDown, View, lives
from ha.crm.core.member.context import Context
from ha.crm.core.member.membership import Membership
from ha.stonith.msg import BY_HAND, Fenced


class FencingOutcome(Enum):
    """What a result of stonithd means for its target."""

    DOWN = auto()
    REJOINED = auto()
    """The target was fenced, but a new incarnation of it has joined since."""
    SELF_SURVIVED = auto()
    """The target is this node, which is still running."""
    UNFENCED = auto()
    FAILED = auto()


class Confirmations:
    def __init__(self, context: Context, membership: Membership) -> None:
        self._context, self._membership = context, membership
        self.fenced: set[str] = set()
        self._fenced_as_members: set[str] = set()
        """Nodes that were still in the view when they were fenced. ccm gets their confirmation again afterwards."""
        self._incarnations: dict[str, str] = {}
        """The latest incarnation of each node that has been a member."""

    def outcome_of(self, result: Fenced) -> FencingOutcome:
        """Classify a result. One that names an earlier incarnation arrived late, so its target is running again."""
        if result.is_back:
            return FencingOutcome.REJOINED
        if not result.ok:
            return FencingOutcome.FAILED
        if result.action == "on":
            return FencingOutcome.UNFENCED
        latest = self._incarnations.get(result.target)
        if result.life not in ("", latest) and latest is not None and result.device != BY_HAND:
            return FencingOutcome.REJOINED
        if result.life and (result.target, result.life) == (self._context.node, latest):
            return FencingOutcome.SELF_SURVIVED
        return FencingOutcome.DOWN

    def confirm(self, node: str) -> None:
        """Record that a node is fenced, and let ccm leave it out of the quorum count."""
        self.fenced.add(node)
        if node in self._membership.members:
            self._fenced_as_members.add(node)
        self._context.send_to_worker("ccm", ConfirmedDown(nodes=(node,)))

    def on_ccm_linked(self) -> None:
        """Resend the confirmations, which a restarted ccm has lost."""
        if nodes := tuple(sorted(self.fenced - set(self._membership.members))):
            self._context.send_to_worker("ccm", ConfirmedDown(nodes=nodes))

    def on_view(self, view: View, *, has_new_members: bool) -> set[str]:
        """Drop the confirmations that a new view invalidates. Return the members that have a new incarnation.

        A new member may come from another partition. A node that we recorded as fenced may have rebooted, joined that
        partition and been lost again, so it may be running resources. Forgetting costs at most one redundant fencing.
        """
        if has_new_members:
            for node in sorted(self.fenced - set(view.names())):
                self._context.log("info", f"forgetting that {node} was fenced: it may have joined another partition")
            self.fenced.clear()
        self.fenced -= set(view.names())
        latest = lives(view.members)
        restarted = {node for node, incarnation in latest.items() if self._incarnations.get(node) != incarnation}
        self._incarnations.update(latest)
        return restarted

    def resend_after_view(self) -> None:
        """Repeat to ccm the confirmations that it received while their nodes were still members."""
        for node in sorted(self._fenced_as_members & self.fenced):
            self._context.send_to_worker("ccm", ConfirmedDown(nodes=(node,)))
        self._fenced_as_members.clear()
