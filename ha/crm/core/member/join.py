# SPDX-License-Identifier: GPL-2.0-or-later
"""The member's side of a join: it sends this node's operation history when the DC asks for it."""

from __future__ import annotations

from ha.attrd.msg import UpdateAttribute
from ha.ccm.msg import ViewId
from ha.crm.core.member.context import Context
from ha.crm.core.member.membership import Membership
from ha.crm.core.member.reports import Reports
from ha.crm.core.member.role import Role
from ha.crm.core.member.window import FIRST_WAIT_MS, MAX_WAIT_MS
from ha.crm.msg import JoinAck, JoinConfirm
from ha.lrm.msg import GetHistory, History, WithdrawBeginnings
from ha.machine import Instant
from ha.pe.model.node import FEATURE_SET_ATTRIBUTE


class Join:
    """Answers the DC's JoinAck with a JoinConfirm that carries lrmd's history."""

    def __init__(self, context: Context, membership: Membership, role: Role, reports: Reports) -> None:
        self._context, self._membership, self._role, self._reports = context, membership, role, reports
        self.owes_history = False
        self._asked_in: tuple[ViewId, int] | None = None
        """The view and the term of the last JoinAck that was served."""
        self._confirmed_in: tuple[ViewId, int] | None = None
        self._ignores_until: Instant = 0
        self._ignore_ms = FIRST_WAIT_MS

    def on_ack(self, ack: JoinAck) -> None:
        """Fetch the history. A repeated JoinAck is ignored while the answer, which can be large, may be on its way."""
        if (ack.view, ack.term) != self._asked_in:
            self._asked_in, self._ignore_ms = (ack.view, ack.term), FIRST_WAIT_MS
        elif self.owes_history or self._context.now < self._ignores_until:
            return
        self.owes_history = True
        self.request_history()

    def request_history(self) -> None:
        """Ask lrmd for its history. It first cancels queued actions, which an earlier DC may have requested."""
        self._context.send_to_worker("lrmd", WithdrawBeginnings())
        self._context.send_to_worker("lrmd", GetHistory())

    def confirm(self, history: History, *, is_leaving: bool) -> bool:
        """Send the history to the DC if it is waiting for it. Return True if it was sent."""
        view = self._membership.view
        if not self.owes_history or view is None or not self._role.dc_node:
            return False
        self.owes_history = False
        self._ignores_until = self._context.now + self._ignore_ms
        self._ignore_ms = min(2 * self._ignore_ms, MAX_WAIT_MS)
        if (view.id, self._role.term) != self._confirmed_in:  # a DC that has the first answer ignores this one
            self._confirmed_in = (view.id, self._role.term)
            self._reports.drop_all()
        confirmation = JoinConfirm(
            view=view.id, term=self._role.term, incarnation=self._context.incarnation, results=history.results,
            running=history.running, reported=self._reports.last_serial, leaving=is_leaving, reports_sbd=True,
        )  # fmt: skip
        self._context.send_to_peer(self._role.dc_node, confirmation)
        return True

    def publish_feature_set(self) -> None:
        """Set this node's feature set attribute, for crm_mon and rules. attrd skips a value that it already has."""
        if self._role.dc_node:
            request_id, value = self._context.new_request_id(), self._context.settings.feature_set
            update = UpdateAttribute(request_id=request_id, name=FEATURE_SET_ATTRIBUTE, value=value)
            self._context.send_to_worker("attrd", update)
