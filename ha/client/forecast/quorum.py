# SPDX-License-Identifier: GPL-2.0-or-later
"""Asks the cluster layer's own quorum rules about the survivors of a loss.

Only what other programs decide is assumed here: a tie-breaker grants quorum to the half that is left, unless the
members know better, and corosync gives its verdict by the votes, `two_node`, its quorum device or `auto_tie_breaker`.
"""

from __future__ import annotations

from collections.abc import Sequence

from ha.ccm.model.quorum import Facts, choose
from ha.cib.language.node_names import node_key
from ha.client.forecast.settings import Settings, VoteQuorum
from ha.corosync.model.quorum import share_of_votes, why_no_quorum
from ha.corosync.model.standing import Standing


class Survivors:
    """The members that are left of an idle cluster after the nodes `lost` have failed."""

    def __init__(self, settings: Settings, members: Sequence[str], lost: Sequence[str]) -> None:
        self._settings = settings
        self._members, self._lost = tuple(map(node_key, members)), tuple(map(node_key, lost))

    @property
    def votes_left(self) -> str:
        votes = self._settings.votes
        return f"{sum(votes[name] for name in self._members)} of {sum(votes.values())} votes left"

    @property
    def is_half(self) -> bool:
        """True if they have exactly half of the votes."""
        return share_of_votes(self._members, self._settings.votes) == 0

    @property
    def refusal(self) -> str:
        """Why the tie-breaker or quorum device would not vote for the survivors, if they need that. Otherwise ""."""
        is_needed = self.is_half and self._settings.has_tie_breaker
        return self._settings.tie_votes.refusal(self._members) if is_needed else ""

    @property
    def arbiter(self) -> str:
        """What grants quorum to the survivors because they have half of the votes, or ""."""
        settings = self._settings
        if not self.is_half or self.refusal:
            return ""
        if settings.has_tie_breaker:
            return settings.arbiter
        winners = () if settings.corosync is None else settings.corosync.tie_winners
        winner = next((name for name in winners if name in (*self._members, *self._lost)), None)
        return "auto_tie_breaker" if winner in self._members else ""

    def have_quorum(self, *, is_fenced: bool) -> bool:
        """Return True if the survivors have quorum, before or after the fencing of the lost nodes."""
        settings = self._settings
        if settings.corosync is not None:
            standing = self._standing(settings.corosync, is_fenced)
            return not why_no_quorum(dict.fromkeys(self._members, standing))
        facts = Facts(complete=True, last_man=False, others_ended=is_fenced)
        rule = choose(settings.votes, has_tie_breaker=settings.has_tie_breaker)
        return bool(self.arbiter) or rule.quorate(self._members, facts)

    def _standing(self, options: VoteQuorum, is_fenced: bool) -> Standing:
        votes = self._settings.votes
        has_verdict = share_of_votes(self._members, votes) > 0 or options.two_node or bool(self.arbiter)
        down = self._lost if is_fenced else ()
        return Standing(votes, has_verdict, options.two_node, is_current=True, complete=True, down=down)
