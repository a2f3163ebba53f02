# SPDX-License-Identifier: GPL-2.0-or-later
"""Requests that wait until every member has an attribute's value, as for `attrd_updater --wait=cluster`.

The members are asked for their entries until each has shown one that is at least as new as this node's. A member that
leaves is no longer waited for.
"""

from __future__ import annotations

from msgspec import Struct

from ha.attrd.core.context import BUSY, MAX_PENDING_REQUESTS, TIMED_OUT, Caller, Context
from ha.attrd.core.requests import MAX_RESEND_MS, REQUEST_TIMEOUT_MS
from ha.attrd.core.table import AttributeTable, Key
from ha.attrd.model import UTILIZATION
from ha.attrd.msg import AskTable, AwaitAttribute, Excerpt, Stamp, Table, Updated
from ha.cib.language.node_names import node_key
from ha.lib.machine import Instant, Remote


class Wait(Struct):
    caller: Caller
    stamps: dict[Key, Stamp]
    """The entries that every member must have: the ordinary attribute and the utilization of that name."""
    since: Instant
    resend_at: Instant = 0
    confirmed: set[str] = set()
    """The members that have shown these entries."""


class ClusterWaits:
    def __init__(self, context: Context, table: AttributeTable) -> None:
        self._context = context
        self._table = table
        self._waits: dict[str, Wait] = {}

    @property
    def has_pending(self) -> bool:
        return bool(self._waits)

    def on_await(self, sender: Caller, message: AwaitAttribute) -> None:
        node, entries = node_key(message.node) or self._context.node, self._table.entries
        keys = (node, message.name), (node, UTILIZATION + message.name)
        stamps = {key: entries[key].stamp for key in keys if key in entries}
        self._waits[message.request_id] = Wait(sender, stamps, self._context.now)
        if not stamps:
            self._finish(message.request_id)
        elif len(self._waits) > MAX_PENDING_REQUESTS:
            self._finish(message.request_id, BUSY, f"{MAX_PENDING_REQUESTS} requests are already waiting")
        else:
            self._context.multicast(AskTable(only=tuple(stamps)))  # a multicast does not overtake that of the value
            self._finish_confirmed()

    def on_entries(self, sender: Remote, message: Excerpt | Table) -> None:
        """Record which of the awaited values a member has."""
        held = {(entry.node, entry.name): entry.stamp for entry in message.entries}
        for wait in self._waits.values():
            if all(held.get(key, message.cleared.get(key[0], Stamp())) >= stamp for key, stamp in wait.stamps.items()):
                wait.confirmed.add(sender.node)
        self._finish_confirmed()

    def on_disconnect(self, caller: object) -> None:
        self._waits = {request_id: wait for request_id, wait in self._waits.items() if wait.caller != caller}

    def resend(self) -> None:
        """Fail the requests that have timed out, and ask the missing members again for the others."""
        self._finish_confirmed()
        now = self._context.now
        for request_id, wait in list(self._waits.items()):
            if now >= wait.since + REQUEST_TIMEOUT_MS:
                missing = ", ".join(self._missing(wait)) or "the other nodes"
                self._finish(request_id, TIMED_OUT, f"the attribute was changed, but {missing} did not confirm it")
            elif now >= wait.resend_at:
                wait.resend_at = now + min(now - wait.since, MAX_RESEND_MS)
                for member in self._missing(wait):
                    self._context.send_to_attrd(member, AskTable(only=tuple(wait.stamps)))

    def _missing(self, wait: Wait) -> list[str]:
        return [member for member in self._context.other_members() if member not in wait.confirmed]

    def _finish_confirmed(self) -> None:
        for request_id, wait in list(self._waits.items()):
            if self._context.view is not None and not self._missing(wait):
                self._finish(request_id)

    def _finish(self, request_id: str, rc: int = 0, reason: str = "") -> None:
        self._context.answer(self._waits.pop(request_id).caller, Updated(request_id=request_id, rc=rc, reason=reason))
