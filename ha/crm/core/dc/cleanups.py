# SPDX-License-Identifier: GPL-2.0-or-later
"""Has nodes delete a resource's history after an operator's cleanup, outside any transition.

Scheduling waits until the node has acknowledged the request, so that later actions run after it. The deletion itself
can take minutes, because it waits for a running operation of the resource.
"""

from __future__ import annotations

from msgspec import Struct

from ha.crm.core.dc.courier import Courier
from ha.crm.core.dc.history import HistoryRecorder
from ha.crm.core.dc.migrations import Migrations
from ha.crm.core.member.context import Context
from ha.lrm.msg import ForgetResource

RETRY_MS = 500
MAX_PENDING = 100_000
"""More than all resources on all nodes of the largest cluster, so reaching it is a broken invariant."""
TIMER = "cleanups/retry"


class PendingCleanup(Struct):
    node: str
    request: ForgetResource
    is_acknowledged: bool = False


class Cleanups:
    def __init__(self, context: Context, courier: Courier, history: HistoryRecorder, migrations: Migrations) -> None:
        self._context, self._courier, self._history, self._migrations = context, courier, history, migrations
        self._pending: dict[str, PendingCleanup] = {}

    @property
    def delays_scheduling(self) -> bool:
        return any(not each.is_acknowledged for each in self._pending.values())

    def request(self, node: str, resource_id: str) -> None:
        assert len(self._pending) < MAX_PENDING, "too many pending cleanups"
        key = f"clean-up-{self._context.new_request_id()}"
        if not self._pending:
            self._context.arm_in(TIMER, RETRY_MS)
        self._pending[key] = PendingCleanup(node, ForgetResource(resource_id=resource_id, user_data=key))
        self._send(self._pending[key])

    def on_acknowledged(self, key: str) -> None:
        if key in self._pending:
            self._pending[key].is_acknowledged = True

    def on_done(self, key: str) -> None:
        if self._pending.pop(key, None) is not None and not self._pending:
            self.close()

    def on_rejoined(self, node: str) -> None:
        """Clear the resources again, because the history that the node has just sent may still contain them."""
        for each in self._pending.values():
            if each.node == node and not self._migrations.involves(node, each.request.resource_id):
                self._history.clear_resource(node, each.request.resource_id)
                each.is_acknowledged = False
                self._send(each)

    def on_node_lost(self, node: str) -> None:
        for key in [key for key, each in self._pending.items() if each.node == node]:
            self.on_done(key)

    def on_timer(self) -> None:
        for each in self._pending.values():
            self._send(each)
        if self._pending:
            self._context.arm_in(TIMER, RETRY_MS)

    def close(self) -> None:
        self._context.disarm(TIMER)

    def _send(self, cleanup: PendingCleanup) -> None:
        self._courier.send(cleanup.node, cleanup.request.user_data, cleanup.request)
