# SPDX-License-Identifier: GPL-2.0-or-later
"""ccm's part in the option fence-absent-peer, which `ha.crm.core.dc.absent_peer` describes."""

from __future__ import annotations

from ha.ccm.msg import ArbiterChoice, GoOnWithout, ViewId
from ha.corosync.core.membership import operators
from ha.corosync.core.membership.agreement import Agreement
from ha.corosync.core.membership.context import Context
from ha.corosync.core.membership.ring import Ring
from ha.corosync.core.membership.views import Views
from ha.lib.machine import Local


class AbsentPeer:
    """Reports the quorum device's choice to the crmd, and forces quorum when that has fenced the peer."""

    def __init__(self, context: Context, views: Views) -> None:
        self._context, self._views = context, views
        self._sent: ArbiterChoice | None = None
        """The last reply, or None if the crmd has not asked."""

    def on_request(self, view: ViewId) -> None:
        self._sent = ArbiterChoice(view=view, is_chosen=False)

    def review(self, ring: Ring, agreement: Agreement) -> None:
        """Send the choice if it has changed.

        A peer whose corosync is in the ring gives it quorum without the device, and is only waiting to be started.
        Only the node that ran last fences such a peer, because it has the newest CIB.
        """
        if self._sent is None:
            return
        view = self._views.announced
        is_waiting = view is not None and view.id == self._sent.view and not view.quorate and agreement.is_settled
        may_go_on = len(ring.names()) == 1 or (view is not None and view.needs_proof)
        is_chosen = is_waiting and bool(ring.verdict) and ring.settings.device is not None and may_go_on
        if is_chosen != self._sent.is_chosen:
            self._sent = ArbiterChoice(view=self._sent.view, is_chosen=is_chosen)
            self._context.send(Local("crmd"), self._sent)

    def on_peer_fenced(self, request: GoOnWithout, ring: Ring, agreement: Agreement) -> None:
        """Force quorum. If the choice has changed meanwhile, the crmd repeats its request after the next one."""
        if self._sent is not None and self._sent.is_chosen:
            answer = operators.go_on_without(request, self._context, ring, self._views, agreement, "the DC")
            if answer.refused:
                self._context.log("warning", f"cannot go on without the fenced peer: {answer.refused}")
