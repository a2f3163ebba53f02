# SPDX-License-Identifier: GPL-2.0-or-later
"""The incarnations that have ended by a clean leave or confirmed fencing. None of them becomes a member again."""

from __future__ import annotations

from ha.ccm.msg import Ended
from ha.corosync.core.membership.context import Context
from ha.corosync.core.membership.views import Views
from ha.corosync.core.membership.wire import Leaving
from ha.lib.log_events import NodeFenced


class Endings:
    def __init__(self, context: Context, views: Views) -> None:
        self._context, self._views = context, views

    def on_leaving(self, message: Leaving) -> None:
        if message.node != self._context.node:
            self._context.save(leaving=self._context.state.leaving | {message.node: message.life})

    def on_gone(self, node: str) -> None:
        """Record a clean leave if the node, whose worker has left the group, had announced one."""
        life = self._context.state.leaving.get(node)
        if life is not None and life == self._context.state.known.get(node):
            self._end(Ended(node, life, "left"))

    def on_fenced(self, node: str) -> None:
        self._end(Ended(node, self._context.state.known.get(node, ""), "fenced"))

    def on_reported(self, ended: Ended) -> None:
        """Apply another node's record. If it is about this incarnation, start a new one."""
        state = self._context.state
        if (ended.node, ended.life) == (self._context.node, state.life):
            self._views.start_incarnation(f"other nodes report it as {ended.how}")
        elif ended.node != self._context.node and ended.life == state.known.get(ended.node):
            self._end(ended)

    def _end(self, ended: Ended) -> None:
        """Record the first cause only, so that nodes that know different causes do not correct each other for ever."""
        records = self._context.state.ended
        if ended.node not in records or records[ended.node].life != ended.life:
            if ended.how == "left":
                self._context.log("notice", f"node {ended.node} has left")
            else:
                self._context.log("notice", f"node {ended.node} is down: fencing confirmed", NodeFenced(ended.node))
            self._context.save(ended=records | {ended.node: ended})
