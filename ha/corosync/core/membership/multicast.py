# SPDX-License-Identifier: GPL-2.0-or-later
"""View-synchronous multicast between the workers of all members.

A cast names its sender's view, and is delivered by the nodes that hold that view. Nothing is sent during a round, and a
member's casts precede its Accept. So all casts of a view come before the next view in corosync's order.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable

from ha.ccm.core.multicast_queue import MulticastQueue
from ha.ccm.msg import MAX_MULTICAST_BYTES, WINDOW, Multicast, ViewId
from ha.corosync.core.membership.context import Context
from ha.corosync.core.membership.wire import Cast
from ha.heartbeat.msg import Deliver
from ha.lib.machine import Local


class Multicaster:
    def __init__(self, context: Context) -> None:
        self._context = context
        self.queue = MulticastQueue(context)
        self._in_flight: deque[int] = deque()
        """The sizes of the own casts that have not come back yet."""

    def advance(self, view: ViewId, send: Callable[[Cast], None]) -> None:
        """Send waiting messages, as far as the window allows. It keeps reports and echoes from queueing behind them."""
        while len(self._in_flight) < WINDOW and (taken := self.queue.take(MAX_MULTICAST_BYTES - sum(self._in_flight))):
            from_module, message = taken
            self._in_flight.append(len(message.body))
            send(self._cast(view, from_module, message))

    def deliver_locally(self, view: ViewId) -> None:
        """Deliver the waiting messages in the view of a node that is alone without corosync."""
        while taken := self.queue.take(MAX_MULTICAST_BYTES):
            self._deliver(self._cast(view, *taken))

    def _cast(self, view: ViewId, from_module: str, message: Multicast) -> Cast:
        return Cast(view, self._context.node, from_module, message.to_module, message.body)

    def on_cast(self, cast: Cast, *, is_own: bool) -> None:
        if is_own and self._in_flight:
            self._in_flight.popleft()
        self._deliver(cast)

    def _deliver(self, cast: Cast) -> None:
        view, to = self._context.state.view, Local(cast.to_module)
        is_of_view = view is not None and view.id == cast.view and cast.node in view.names()
        if is_of_view and to in self._context.subscribers:
            self._context.send(to, Deliver(from_node=cast.node, from_module=cast.from_module, body=cast.body))

    def on_disconnected(self) -> None:
        self._in_flight.clear()
