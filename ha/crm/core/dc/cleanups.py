# SPDX-License-Identifier: GPL-2.0-or-later
"""Has nodes delete a resource's history after an operator's cleanup, outside any transition.

Scheduling waits until the node has acknowledged the request, so that later actions run after it. The deletion itself
can take minutes, because it waits for a running operation of the resource.
"""

from __future__ import annotations

from collections.abc import Container

from ha.crm.core.dc.courier import Courier
from ha.crm.core.dc.history import HistoryRecorder
from ha.crm.core.dc.migrations import Migrations
from ha.crm.core.member.context import Context
from ha.lrm.msg import ForgetResource

MAX_PENDING = 100_000
"""More than all resources on all nodes of the largest cluster, so reaching it is a broken invariant."""


class Cleanups:
    def __init__(self, context: Context, courier: Courier, history: HistoryRecorder, migrations: Migrations) -> None:
        self._context, self._courier, self._history, self._migrations = context, courier, history, migrations
        self._pending: dict[str, tuple[str, ForgetResource]] = {}
        """The member and the request of each unfinished cleanup, by key."""
        self._unacknowledged: set[str] = set()

    @property
    def delays_scheduling(self) -> bool:
        return bool(self._unacknowledged)

    def request(self, node: str, resource_id: str, remote_node: str = "") -> None:
        """Have the member `node` delete a history: its own, or that of a remote node to which it is connected."""
        assert len(self._pending) < MAX_PENDING, "too many pending cleanups"
        key = f"clean-up-{self._context.new_request_id()}"
        request = ForgetResource(resource_id=resource_id, user_data=key, node=remote_node)
        self._pending[key] = (node, request)
        self._unacknowledged.add(key)
        self._courier.add(node, key, request)

    def on_acknowledged(self, key: str) -> None:
        if key in self._pending:
            self._unacknowledged.discard(key)
            self._courier.remove(self._pending[key][0], key)

    def on_done(self, key: str) -> None:
        self.on_acknowledged(key)
        self._pending.pop(key, None)

    def on_rejoined(self, node: str, remote_nodes: Container[str]) -> None:
        """Clear the resources again, because the history that the node has just sent may still contain them.

        `remote_nodes` are those to which it is still connected.
        """
        for request in self._on_node(node):
            if request.node and request.node not in remote_nodes:
                self.on_done(request.user_data)
            elif not self._migrations.involves(request.node or node, request.resource_id):
                self._history.clear_resource(request.node or node, request.resource_id)
                self._unacknowledged.add(request.user_data)
        self.resend_to(node)

    def resend_to(self, node: str) -> None:
        """Send the unfinished cleanups again, because a node does not report the end of those of an earlier view."""
        for request in self._on_node(node):
            self._courier.add(node, request.user_data, request)

    def on_node_lost(self, node: str) -> None:
        for request in self._on_node(node):
            self.on_done(request.user_data)

    def on_new_session(self, node: str, host: str) -> None:
        """End the cleanups of a remote node that went to its previous connection host."""
        for key in [key for key, (where, request) in self._pending.items() if request.node == node and where != host]:
            self.on_done(key)

    def _on_node(self, node: str) -> list[ForgetResource]:
        return [request for where, request in self._pending.values() if node in (where, request.node)]
