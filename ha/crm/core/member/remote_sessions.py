# SPDX-License-Identifier: GPL-2.0-or-later
"""Receives connectd's sessions and results, and provides their history for a join.

Problem. A join replaces all queued reports with the histories of connectd and lrmd, which arrive one after the other.
A result that connectd sends between the two would be in neither the history nor a report.

Rule. connectd is asked first. Its later messages are held until the join is confirmed, and are then reported in order.
"""

from __future__ import annotations

from typing import TypeAlias

from ha.crm.core.member.context import Context
from ha.crm.core.member.executor import Executor
from ha.crm.core.member.reports import Reports
from ha.lrm.msg import Cancelled, Forgotten, OperationResult
from ha.remote.msg import GetRemoteHistories, RemoteHistories, RemoteHistory, SessionBegun

ConnectdMessage: TypeAlias = SessionBegun | OperationResult | Cancelled | Forgotten | RemoteHistories


class RemoteSessions:
    def __init__(self, context: Context, reports: Reports, executor: Executor) -> None:
        self._context, self._reports, self._executor = context, reports, executor
        self._sessions: dict[str, str] = {}
        """For each remote node, the last session that was passed on to a DC."""
        self.snapshot: list[RemoteHistory] | None = None
        """connectd's histories while they wait for lrmd's."""
        self._held: list[ConnectdMessage] = []

    def request_histories(self) -> None:
        self._context.send_to_worker("connectd", GetRemoteHistories())

    def on_message(self, message: ConnectdMessage) -> None:
        if self.snapshot is not None:
            self._held.append(message)
        elif isinstance(message, SessionBegun):
            if message.is_dropped or self._remember(message):
                self._reports.add(message, None)
        elif isinstance(message, OperationResult):
            self._executor.on_result(message)
        elif isinstance(message, Cancelled):
            self._executor.on_request_done(message.user_data)
        elif isinstance(message, Forgotten):
            self._executor.on_forgotten(message)
        else:
            for history in message.histories:  # report what was missed while connectd was disconnected
                self.on_message(history.begun)
                self._executor.on_history(history.results, goes_to_dc=False)

    def _remember(self, begun: SessionBegun) -> bool:
        """Store a node's session, and return True if it is new. Call ids may then repeat those of the last one."""
        if self._sessions.get(begun.node) == begun.session:
            return False
        self._sessions[begun.node] = begun.session
        self._executor.forget_results(begun.node)
        return True

    def on_join_confirmed(self) -> None:
        """Continue after a JoinConfirm. What it lacked has left the reports too, and must count as new again."""
        included = {history.begun.node for history in self.snapshot or ()}
        for node in sorted(self._sessions.keys() - included):
            del self._sessions[node]
        for history in self.snapshot or ():
            self._remember(history.begun)
            self._executor.on_history(history.results, goes_to_dc=True)
        self._release()

    def discard_snapshot(self) -> None:
        """Report the news in a snapshot that no JoinConfirm will carry."""
        if self.snapshot is not None:
            self._held.insert(0, RemoteHistories(histories=self.snapshot))
            self._release()

    def _release(self) -> None:
        held, self._held, self.snapshot = self._held, [], None
        for message in held:
            self.on_message(message)
