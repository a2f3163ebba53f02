# SPDX-License-Identifier: GPL-2.0-or-later
"""The member's side of a join: it sends this node's operation history when the DC asks for it."""

from __future__ import annotations

from ha.attrd.msg import UpdateAttribute
from ha.ccm.msg import ViewId
from ha.crm.core.member.context import Context
from ha.crm.core.member.membership import Membership
from ha.crm.core.member.remote_sessions import RemoteSessions
from ha.crm.core.member.reports import Reports
from ha.crm.core.member.role import Role
from ha.crm.core.member.start_state import StartState
from ha.crm.core.member.window import FIRST_WAIT_MS, MAX_WAIT_MS
from ha.crm.msg import JoinAck, JoinConfirm
from ha.lib.machine import Instant
from ha.lrm.msg import GetHistory, History, WithdrawBeginnings
from ha.pe.model.node import FEATURE_SET_ATTRIBUTE
from ha.remote.msg import RemoteHistories

CONNECTD_WAIT_MS = 2_000
"""How long a join waits for connectd's histories. Those that arrive later reach the DC as reports."""
TIMER = "connectd-wait"


class Join:
    """Answers the DC's JoinAck with a JoinConfirm that carries the histories of lrmd and connectd."""

    def __init__(
        self, context: Context, membership: Membership, role: Role, reports: Reports, sessions: RemoteSessions,
        start_state: StartState,
    ) -> None:  # fmt: skip
        self._context, self._membership, self._role, self._reports = context, membership, role, reports
        self._sessions, self._start_state = sessions, start_state
        self.owes_history = False
        self._is_held = False
        """lrmd's history was not sent, because the node's start state was not in effect."""
        self._waits_until: Instant | None = None
        """The end of the wait for connectd, or None if none has begun since the last JoinAck."""
        self._asked_in: tuple[ViewId, int] | None = None
        """The view and the term of the last JoinAck that was served."""
        self._confirmed_in: tuple[ViewId, int] | None = None
        self._ignores_until: Instant = 0
        self._ignore_ms = FIRST_WAIT_MS

    @property
    def will_send_history(self) -> bool:
        """True if a DC has asked for the whole history, or will do so because this crmd has not joined one yet."""
        return self.owes_history or self._confirmed_in is None

    def on_ack(self, ack: JoinAck, *, is_leaving: bool) -> None:
        """Fetch the history. A repeated JoinAck is ignored while the answer, which can be large, may be on its way."""
        if (ack.view, ack.term) != self._asked_in:
            self._asked_in, self._ignore_ms = (ack.view, ack.term), FIRST_WAIT_MS
        elif self.owes_history or self._context.now < self._ignores_until:
            return
        self.owes_history = True
        self._end_wait()
        self._sessions.discard_snapshot()
        if not is_leaving:
            self._start_state.on_join()
        self.request_history()

    def resume(self, *, is_leaving: bool) -> None:
        """Fetch the history again if the start state no longer holds the join back."""
        if self._is_held and (is_leaving or not self._start_state.holds_join):
            self._is_held = False
            self.request_history()

    def request_history(self) -> None:
        """Ask lrmd for its history. It first cancels queued actions, which an earlier DC may have requested."""
        self._context.send_to_worker("lrmd", WithdrawBeginnings())
        self._context.send_to_worker("lrmd", GetHistory())

    def on_remote_histories(self, message: RemoteHistories) -> None:
        if self.owes_history and self._waits_until is not None and self._sessions.snapshot is None:
            self._sessions.snapshot = message.histories
            self._context.send_to_worker("lrmd", GetHistory())
        else:
            self._sessions.on_message(message)

    def on_timer(self) -> None:
        if self.owes_history and self._sessions.snapshot is None:
            text = f"connectd has not answered within {CONNECTD_WAIT_MS} ms; joining without its remote nodes' history"
            self._context.log("warning", text)
            self._context.send_to_worker("lrmd", GetHistory())

    def _waits_for_connectd(self, *, has_connections: bool) -> bool:
        """Return True if connectd's histories are needed and may still arrive. The first call asks for them."""
        is_needed = self._reports.dc_knows_remote_nodes and (has_connections or self._context.is_linked("connectd"))
        if not is_needed or self._sessions.snapshot is not None:
            return False
        if self._waits_until is None:
            self._waits_until = self._context.now + CONNECTD_WAIT_MS
            self._context.arm_at(TIMER, self._waits_until)
            self._sessions.request_histories()
        return self._context.now < self._waits_until

    def _end_wait(self) -> None:
        if self._waits_until is not None:
            self._waits_until = None
            self._context.disarm(TIMER)

    def confirm(self, history: History, *, is_leaving: bool, has_connections: bool) -> bool:
        """Send the history to the DC if it is waiting for it. Return True if it was sent."""
        view = self._membership.view
        if not self.owes_history or view is None or not self._role.dc_node:
            self._end_wait()
            self._sessions.discard_snapshot()
            return False
        self._is_held = self._start_state.holds_join and not is_leaving
        if self._is_held or self._waits_for_connectd(has_connections=has_connections):
            return False
        self._end_wait()
        self.owes_history = False
        self._ignores_until = self._context.now + self._ignore_ms
        self._ignore_ms = min(2 * self._ignore_ms, MAX_WAIT_MS)
        if (view.id, self._role.term) != self._confirmed_in:  # a DC that has the first answer ignores this one
            self._confirmed_in = (view.id, self._role.term)
            self._reports.drop_all()
        confirmation = JoinConfirm(
            view=view.id, term=self._role.term, incarnation=self._context.incarnation, results=history.results,
            running=history.running, reported=self._reports.last_serial, leaving=is_leaving, reports_sbd=True,
            remotes=self._sessions.snapshot or [], awaits_standby=self._start_state.awaits_standby,
            action_limit=self._context.settings.action_limit,
        )  # fmt: skip
        self._context.send_to_peer(self._role.dc_node, confirmation)
        self._sessions.on_join_confirmed()
        return True

    def publish_feature_set(self) -> None:
        """Set this node's feature set attribute, for crm_mon and rules. attrd skips a value that it already has."""
        if self._role.dc_node:
            request_id, value = self._context.new_request_id(), self._context.settings.feature_set
            update = UpdateAttribute(request_id=request_id, name=FEATURE_SET_ATTRIBUTE, value=value)
            self._context.send_to_worker("attrd", update)
