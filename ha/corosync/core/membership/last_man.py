# SPDX-License-Identifier: GPL-2.0-or-later
"""A node that has had quorum alone withdraws that claim from its disk before another joins (`ha.ccm.core.last_man`).

Meanwhile it sends no report, so the others count it as a ccm that does not respond.
"""

from __future__ import annotations

from ha.ccm.core.last_man import WAIT_MS, WITHDRAWAL
from ha.ccm.model.state import refusal_text
from ha.corosync.core.membership.context import Context
from ha.corosync.core.membership.ring import Ring
from ha.lib.machine import Instant


def is_withholding(context: Context, ring: Ring) -> bool:
    """Return True while another node waits to join, and the disk may still have this node's claim."""
    return context.state.last_quorum == (context.node,) and context.state.claim != "this boot" and len(ring.group) > 1


class LastManClaim:
    def __init__(self, context: Context) -> None:
        self._context = context
        self._is_writing = False
        self._log_at: Instant | None = None

    def review(self, ring: Ring, *, is_synchronized: bool) -> None:
        """Withdraw the claim for a joining node. Make it last while this node is alone, with the CIB on its disk."""
        context, state = self._context, self._context.state
        if state.last_quorum != (context.node,):
            return
        if not self._is_writing and (state.claim == "withdrawing" or is_withholding(context, ring)):
            self._is_writing, self._log_at = True, context.now + WAIT_MS
            context.save_confirmed(WITHDRAWAL, claim="withdrawing")
            context.wake_at(WITHDRAWAL, self._log_at)
        elif state.claim == "this boot" and is_synchronized and len(ring.group) == 1:
            context.save(claim="lasting")
        elif self._log_at is not None and context.now >= self._log_at:
            self._log_at = None
            context.log("error", refusal_text(context.node, "another node"))

    def on_confirmed(self) -> None:
        self._is_writing, self._log_at = False, None
        if self._context.state.claim == "withdrawing":
            self._context.save(claim="this boot")
