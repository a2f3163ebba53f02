# SPDX-License-Identifier: GPL-2.0-or-later
"""Ends votequorum's `wait_for_all` for the one of two nodes that ran last, once its peer is known to be down.

`two_node` implies `wait_for_all`, so a corosync that has started alone gives no quorum. That guards against a peer that
runs or has a newer CIB, and both are ruled out here. Ignoring corosync's verdict would leave DLM without quorum.
"""

from __future__ import annotations

from ha.corosync.core.membership.context import Context
from ha.corosync.core.membership.ring import Ring
from ha.corosync.core.membership.views import Views
from ha.corosync.model import api, quorum
from ha.lib.machine import Execute

CANCEL = "cancel-wait-for-all"


class WaitForAll:
    def __init__(self, context: Context, views: Views) -> None:
        self._context, self._views = context, views
        self._cancelled_for: tuple[api.Process, str] | None = None
        """The connection and the node incarnation for which the request has been made."""

    def review(self, ring: Ring) -> None:
        context = self._context
        if not (context.state.needs_proof and ring.settings.two_node and ring.verdict is False):
            return
        standings = {context.node: self._views.standing(ring.settings, has_verdict=True)}
        is_proven = quorum.needs_proof(standings) and not quorum.why_no_quorum(standings)
        if is_proven and self._cancelled_for != (ring.process, context.state.life):
            self._cancelled_for = ring.process, context.state.life
            context.log("notice", "this node ran last and its peer is down: cancelling corosync's wait_for_all")
            context.emit(Execute(CANCEL, api.CancelWaitForAll()))

    def on_finished(self, outcome: object) -> None:
        if isinstance(outcome, api.Unavailable):
            text = f"cannot cancel corosync's wait_for_all ({outcome.reason}), so there is no quorum"
            self._context.log("error", f"{text}. Run: pcs quorum unblock")
