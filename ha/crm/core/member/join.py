# SPDX-License-Identifier: GPL-2.0-or-later
"""The member's side of a join: it sends this node's operation history when the DC asks for it."""

from __future__ import annotations

from ha.attrd.msg import UpdateAttribute
from ha.crm.core.member.context import Context
from ha.crm.core.member.membership import Membership
from ha.crm.core.member.reports import Reports
from ha.crm.core.member.role import Role
from ha.crm.msg import JoinConfirm
from ha.lrm.msg import GetHistory, History, WithdrawBeginnings
from ha.pe.model.node import FEATURE_SET_ATTRIBUTE


class Join:
    """Answers the DC's JoinAck with a JoinConfirm that carries lrmd's history."""

    def __init__(self, context: Context, membership: Membership, role: Role, reports: Reports) -> None:
        self._context, self._membership, self._role, self._reports = context, membership, role, reports
        self.owes_history = False

    def on_ack(self) -> None:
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
        confirmation = JoinConfirm(
            view=view.id, term=self._role.term, incarnation=self._context.incarnation, results=history.results,
            running=history.running, reported=self._reports.drop_all(), leaving=is_leaving, reports_sbd=True,
        )  # fmt: skip
        self._context.send_to_peer(self._role.dc_node, confirmation)
        return True

    def publish_feature_set(self) -> None:
        """Set this node's feature set attribute, for crm_mon and rules. attrd skips a value that it already has."""
        if self._role.dc_node:
            request_id, value = self._context.new_request_id(), self._context.settings.feature_set
            update = UpdateAttribute(request_id=request_id, name=FEATURE_SET_ATTRIBUTE, value=value)
            self._context.send_to_worker("attrd", update)
