# SPDX-License-Identifier: GPL-2.0-or-later
"""The withdrawals of watchdogs that a shutdown waits for.

Problem. A node with active resources may disarm its watchdog only after a quorum has stored its withdrawal. When all
nodes are stopped in maintenance, the last ones have no quorum any more, and would be reset.

Rule. A node withdraws before it leaves resources running. If its departure may end quorum, it first has the members
withdraw that would keep resources running. The DC names those in its Leave action (`dc.last_quorum`). The request is
repeated until the node has left, because it expires.
"""

from __future__ import annotations

from collections.abc import Iterable

from ha.cib.model.patience import patience_ms
from ha.crm.core.member.context import Context
from ha.crm.core.member.membership import Membership
from ha.crm.core.member.watchdog_lease import WatchdogLease
from ha.crm.msg import WatchdogWithdrawn, WithdrawWatchdog
from ha.lib.machine import Instant

TIMER = "withdrawals"
REPEAT_MS = 250
STALL_MARGIN_MS = 2_000
"""The wait ends this long before the DC would take the unanswered Leave action for a stall."""


class Withdrawals:
    def __init__(self, context: Context, membership: Membership, lease: WatchdogLease) -> None:
        self._context, self._membership, self._lease = context, membership, lease
        self._request_id = ""
        self._asked: set[str] = set()
        self._done: set[str] = set()
        self._deadline: Instant = 0

    @property
    def timeout_ms(self) -> int:
        return patience_ms(self._context.settings.deadtime_ms) - STALL_MARGIN_MS

    @property
    def missing(self) -> list[str]:
        """The nodes that were asked, and have not withdrawn yet."""
        return sorted(self._asked - self._done)

    @property
    def delays_leaving(self) -> bool:
        return bool(self.missing) and self._context.now < self._deadline

    def request(self, nodes: Iterable[str]) -> None:
        """Ask these members to withdraw, until `cancel`. This node may be one of them."""
        if not (new := set(nodes) - self._asked):
            return
        if not self._asked:
            self._request_id, self._deadline = self._context.new_request_id(), self._context.now + self.timeout_ms
        self._asked |= new
        self.repeat()

    def repeat(self) -> None:
        for node in sorted(self._asked):
            self._context.send_to_peer(node, WithdrawWatchdog(request_id=self._request_id))
        if self._asked:
            self._context.arm_in(TIMER, REPEAT_MS)

    def cancel(self) -> None:
        if self._asked:
            self._context.disarm(TIMER)
        self._request_id, self._asked, self._done = "", set(), set()

    def on_request(self, node: str, request: WithdrawWatchdog) -> None:
        if node not in self._membership.members:
            return
        self._lease.suspend(f"{node} is shutting down")
        if not self._lease.state.is_stored:
            self._context.send_to_peer(node, WatchdogWithdrawn(request_id=request.request_id))

    def on_answer(self, node: str, answer: WatchdogWithdrawn) -> None:
        if answer.request_id == self._request_id:
            self._done.add(node)
