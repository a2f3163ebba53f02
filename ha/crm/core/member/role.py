# SPDX-License-Identifier: GPL-2.0-or-later
"""This node's part in the election of the current view. The election changes it, and the other parts read it."""

from __future__ import annotations

from enum import Enum, auto

from ha.ccm.msg import ViewId
from ha.crm.core.member.membership import Membership


class Standing(Enum):
    """The state of this node in an election."""

    ASKING = auto()
    """The crmd has just started, and asks the members how its predecessor may have voted."""
    UNDECIDED = auto()
    """It has not voted in this view, or its vote was released."""
    VOTED = auto()
    """It has voted for another node that is not known to have won."""
    FOLLOWING = auto()
    """Another node is the DC."""
    CANDIDATE = auto()
    DC = auto()


_S = Standing
MAY_BECOME: dict[Standing, tuple[Standing, ...]] = {
    _S.ASKING: (_S.UNDECIDED, _S.VOTED, _S.FOLLOWING),
    _S.UNDECIDED: (_S.VOTED, _S.FOLLOWING, _S.CANDIDATE),
    _S.VOTED: (_S.UNDECIDED, _S.FOLLOWING),
    _S.FOLLOWING: (_S.UNDECIDED, _S.VOTED),
    _S.CANDIDATE: (_S.UNDECIDED, _S.VOTED, _S.FOLLOWING, _S.DC),
    _S.DC: (_S.UNDECIDED, _S.FOLLOWING),
}


class Role:
    """The standing of this node, its vote and the term."""

    def __init__(self, membership: Membership) -> None:
        self._membership = membership
        self.standing = Standing.ASKING
        self.voted_for = ""
        """The node that has this node's vote in the current view, or "". A candidate votes for itself."""
        self.term = 0
        """Counts the elections within the view."""

    @property
    def is_dc(self) -> bool:
        """True if this node has won the election of the current view."""
        return self.standing is Standing.DC

    @property
    def is_contender(self) -> bool:
        """True if this node is a candidate or the DC."""
        return self.standing in (Standing.CANDIDATE, Standing.DC)

    @property
    def dc_node(self) -> str:
        """The name of the DC of the current view, or "" while none is known."""
        return self.voted_for if self.standing in (Standing.FOLLOWING, Standing.DC) else ""

    def is_from_dc(self, sender: str, view: ViewId, term: int) -> bool:
        """Return True if a message comes from the current DC, and belongs to the current view and term."""
        return bool(sender) and (sender, view, term) == (self.dc_node, self._membership.view_id, self.term)

    def become(self, standing: Standing, *, term: int, voted_for: str = "") -> None:
        """Set the standing, the term and the vote together. MAY_BECOME must allow the change."""
        assert standing is self.standing or standing in MAY_BECOME[self.standing], f"{self.standing} => {standing}"
        assert bool(voted_for) != (standing in (Standing.ASKING, Standing.UNDECIDED)), f"{standing} for {voted_for!r}"
        self.standing, self.term, self.voted_for = standing, term, voted_for
