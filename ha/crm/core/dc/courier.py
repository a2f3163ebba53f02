# SPDX-License-Identifier: GPL-2.0-or-later
"""Delivers actions to members, through one window for each node.

An action waits while an election is in progress, the view is in doubt, or its node has not joined. It is sent with the
view and the term of that moment, by which a member recognises a stale action.
"""

from __future__ import annotations

from msgspec.structs import replace

from ha.crm.core.dc.joins import Joins
from ha.crm.core.dc.pending_actions import Content
from ha.crm.core.member.context import Context
from ha.crm.core.member.membership import Membership
from ha.crm.core.member.role import Role
from ha.crm.core.member.window import Window
from ha.crm.msg import Order, Pong
from ha.lrm.msg import RunOperation

TIMER_PREFIX = "courier/"


class Courier:
    def __init__(self, context: Context, membership: Membership, role: Role, joins: Joins) -> None:
        self._context, self._membership, self._role, self._joins = context, membership, role, joins
        self._windows: dict[str, Window[str, tuple[str, Content]]] = {}
        """The nodes that have an action to acknowledge."""

    def add(self, node: str, key: str, content: Content) -> None:
        """Deliver an action until `remove` is called. One that is already queued or in flight is not sent twice."""
        if node not in self._windows:
            self._windows[node] = Window(self._context, TIMER_PREFIX + node)
        self._windows[node].add(key, (key, content))

    def remove(self, node: str, key: str) -> None:
        """Stop delivering an action, because it was acknowledged or must no longer begin."""
        if (window := self._windows.get(node)) is not None:
            window.remove(key)
            if not window:
                del self._windows[node]

    def has_actions_for(self, node: str) -> bool:
        return node in self._windows

    def send_due(self) -> None:
        """Send the actions that may be sent now."""
        view = self._membership.view_id
        if view is None or not self._role.is_dc or self._membership.is_in_doubt:
            return
        for node, window in self._windows.items():
            if not self._joins.is_confirmed(node):
                continue
            for key, content in window.take_sendable():
                what = replace(content, view=view) if isinstance(content, RunOperation) else content
                self._context.send_in_batch(node, Order(view=view, term=self._role.term, transition_key=key, what=what))

    def on_elected(self) -> None:
        """Send the unacknowledged actions again, because members reject those of the previous view."""
        for window in self._windows.values():
            window.restart()

    def on_rejoined(self, node: str) -> None:
        if (window := self._windows.get(node)) is not None:
            window.restart()

    def on_pong(self, node: str, pong: Pong) -> None:
        if (window := self._windows.get(node)) is not None:
            window.on_pong(pong)

    def on_timer(self, timer: str) -> None:
        node = timer.removeprefix(TIMER_PREFIX)
        if (window := self._windows.get(node)) is not None:
            window.on_timer(node)

    def close(self) -> None:
        for window in self._windows.values():
            window.clear()
