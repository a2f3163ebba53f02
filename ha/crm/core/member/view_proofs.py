# SPDX-License-Identifier: GPL-2.0-or-later
"""ccm's proofs that the view is still current, for decisions that the mere absence of a newer view must not permit."""

from __future__ import annotations

from ha.ccm.msg import GetViewProof, ViewId, ViewProof
from ha.crm.core.member.context import Context
from ha.lib.machine import Instant


class ViewProofs:
    def __init__(self, context: Context) -> None:
        self._context = context
        self.quorum_at: Instant | None = None
        """The latest time at which a quorum is known to have counted this node as a member, in whichever view."""
        self._latest: ViewProof | None = None
        self._wanted: Instant | None = None
        """The time of the request that ccm has yet to answer."""

    @property
    def is_waiting(self) -> bool:
        return self._wanted is not None

    def covers(self, view: ViewId | None, since: Instant) -> bool:
        """Return True if this view is known to have been current at `since` or later."""
        return self._latest is not None and self._latest.view == view and self._latest.since >= since

    def request(self, since: Instant) -> None:
        """Ask ccm for a proof from `since` or later, unless an open request covers that."""
        if self._wanted is None or self._wanted < since:
            self._wanted = since
            self.on_ccm_linked()

    def on_ccm_linked(self) -> None:
        if self._wanted is not None:
            self._context.send_to_worker("ccm", GetViewProof(since=self._wanted))

    def on_proof(self, proof: ViewProof) -> None:
        assert proof.since <= self._context.now, "a proof is dated in the future"
        self._latest = proof
        if proof.quorate:
            self.quorum_at = max(proof.since, self.quorum_at or proof.since)
        if self._wanted is not None and self._wanted <= proof.since:
            self._wanted = None
