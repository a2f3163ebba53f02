# SPDX-License-Identifier: GPL-2.0-or-later
"""The last man standing of two nodes withdraws its claim from the disk before its peer joins.

Problem. A node whose disk says that it is the last man standing may go on alone after a boot. If its peer had joined
while the disk could not be written, both might then do so.

Rule. The claim is first marked as valid for this boot only. The peer is admitted when the disk has confirmed that.
Until then this node keeps its quorum, and its resources.
"""

from __future__ import annotations

from ha.ccm.core.context import Context
from ha.ccm.model.state import refusal_text

WITHDRAWAL = "claim-withdrawal"
"""The confirmation of the write, and the timer after which the peer is excluded instead of kept waiting."""
WAIT_MS = 1_000


class LastManClaim:
    def __init__(self, context: Context) -> None:
        self._context = context
        self._is_writing = False

    def review(self) -> None:
        """Withdraw the claim when the peer is heard, and renew it if the peer has gone again without joining."""
        context, state, peer = self._context, self._context.state, self._peer()
        if peer is None or self._is_writing:
            return
        if state.claim == "withdrawing" or (state.claim == "lasting" and context.links.hears(peer)):
            self._is_writing = True
            context.save(claim="withdrawing", confirm=WITHDRAWAL)
            context.arm(WITHDRAWAL, WAIT_MS)
        elif state.claim == "this boot" and not context.links.peers[peer].active:
            context.save(claim="lasting")

    def on_timer(self) -> None:
        if (peer := self._peer()) is not None:
            self._context.log("error", refusal_text(self._context.node, peer))
            self._context.links.set_refused(peer, f"excluded until {self._context.node} can write to its disk")

    def on_confirmed(self) -> None:
        context = self._context
        self._is_writing = False
        context.disarm(WITHDRAWAL)
        for node in context.links.peers:
            context.links.set_refused(node, "")
        if context.state.claim == "withdrawing":
            context.save(claim="this boot")

    def _peer(self) -> str | None:
        """Return the other node if this one is the last man standing."""
        others = (node for node in self._context.nodes if node != self._context.node)
        return next(others, None) if self._context.state.last_man else None
