# SPDX-License-Identifier: GPL-2.0-or-later
"""Writes the attributes that this attrd owns to the CIB: one request at a time, resent until it is answered.

A value is read from the table only when its request is built, so several quick changes lead to a single write.

A node's id can change, as when a node that ran alone joins a cluster. So a write applies only while the node has the id
that the request was built with. Attributes under a former id are removed once the values are under the present one.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable

from msgspec import Struct
from msgspec.structs import replace

from ha.attrd import model
from ha.attrd.core.context import Context
from ha.attrd.core.table import AttributeTable, Key
from ha.attrd.msg import DAMPENED_ORIGIN, Entry
from ha.cib.model.query import MAX_XPATH_LENGTH
from ha.cib.msg import Answer, Query, Write, Written
from ha.lib.machine import Instant, Local

CIB = Local("cib")
RESEND_MS = 500
MAX_RESEND_MS = 8_000
"""An unanswered request is resent with the same id, so that the cib applies it only once. The delay doubles."""

RETRY_MS = 300
"""The delay before a refused write is retried. The usual cause is a lack of quorum."""

ARRIVAL_MS = 50
"""How often the CIB is polled for the node_state of a node that the DC is still integrating."""

REMOTE_ARRIVAL_MS = 500
"""The same for any other node. A remote node has no node_state until its connection is first started."""

NO_SUCH = 105
BATCH_LIMIT = 500
"""The most attributes in one request."""


class Request(Struct):
    """The request in flight to the cib: a query for a node's id, a write of `entries`, or the removal of all its
    attributes or of the stray ones.
    """

    node: str
    message: Query | Write
    entries: list[Entry] = []
    clears: bool = False
    removes_strays: bool = False


class CibWriter:
    """Tracks which attributes must be written to the CIB, and sends the requests for them."""

    def __init__(self, context: Context, table: AttributeTable) -> None:
        self._context = context
        self._table = table
        self._ready_at: dict[Key, Instant] = {}
        self._to_clear: set[str] = set()
        self._with_strays: set[str] = set()
        self._ids: dict[str, str] = {}
        self._request: Request | None = None
        self._not_before: dict[str, Instant] = {}
        """The time of the next retry for each node, so that a node whose writes fail delays no other."""
        self._resend_at: Instant = 0
        self._resend_ms = RESEND_MS
        self._serial = 0
        self._connected = False

    def is_dirty(self, key: Key) -> bool:
        """Return True if a write of this attribute is scheduled or in flight."""
        sent = self._request is not None and any((e.node, e.name) == key for e in self._request.entries)
        return key in self._ready_at or sent

    def schedule(self, keys: Iterable[Key], ready_at: Instant) -> None:
        """Schedule a write of these attributes, not before `ready_at`. A later call replaces that time, which gives
        dampening.
        """
        for key in keys:
            self._ready_at[key] = ready_at

    def postpone(self, name: str, ready_at: Instant) -> None:
        """Move the writes of this attribute that are still being dampened, for any node, to `ready_at`."""
        for key, moment in self._ready_at.items():
            if key[1] == name and self._context.now < moment < ready_at:
                self._ready_at[key] = ready_at

    def schedule_clear(self, node: str) -> None:
        """Schedule the removal of all transient attributes of a node from the CIB."""
        self._to_clear.add(node)

    def cancel(self, node: str) -> None:
        """Cancel the scheduled writes for a node, because another attrd owns its attributes now."""
        self._to_clear.discard(node)
        self._with_strays.discard(node)
        self._ids.pop(node, None)
        for key in [key for key in self._ready_at if key[0] == node]:
            del self._ready_at[key]

    def set_connected(self, connected: bool) -> None:
        self._connected = connected
        self._not_before.clear()
        self._resend_at = 0

    def reset_backoff(self) -> None:
        """Retry refused writes at once, because a change of the membership may let them succeed."""
        self._not_before.clear()

    # Answers ---------------------------------------------------------------------------------------------------------

    def on_answer(self, message: Answer, report: Callable[[Entry, int, str], None]) -> None:
        """Record the node id that the cib has returned, or schedule another query if the node is not in the CIB yet.

        A node that is in no view and not in the CIB may never arrive. Its values are reported as accepted, as in
        Pacemaker, and stay scheduled.
        """
        request, now = self._request, self._context.now
        if request is None or request.message.request_id != message.request_id:
            return
        self._request = None
        if message.rc == 0:
            try:
                self._on_identity(request.node, *model.read_identity(message.xml))
            except ValueError as error:
                self._not_before[request.node] = now + RETRY_MS
                self._context.log("error", f"cannot read the node_state of {request.node} from the CIB: {error}")
        elif message.rc == NO_SUCH and self._context.may_be_remote(request.node):
            self._not_before[request.node] = now + REMOTE_ARRIVAL_MS
            for key in sorted(self._ready_at):
                if key[0] == request.node and key in self._table.entries:
                    report(self._table.entries[key], 0, "")
        else:
            # The changes that depend on this write keep waiting.
            self._not_before[request.node] = now + (ARRIVAL_MS if message.rc == NO_SUCH else RETRY_MS)

    def _on_identity(self, node: str, node_id: str, has_strays: bool) -> None:
        self._ids[node] = node_id
        if has_strays and self._context.owns(node):
            self._context.log("notice", f"moving the attributes of {node} in the CIB to its present id {node_id}")
            self._with_strays.add(node)
            self.schedule(self._table.public(self._table.keys_of(node)), self._context.now)

    def on_written(self, message: Written, report: Callable[[Entry, int, str], None]) -> None:
        """Call `report(entry, rc, reason)` for each attribute of a finished write, and schedule a retry if it was
        refused.
        """
        request, now = self._request, self._context.now
        if request is None or request.message.request_id != message.request_id:
            return
        if message.outcome == "unknown":
            self._resend_at = min(self._resend_at, now + RESEND_MS)  # the cib has given up, so no copy is queued
            return
        self._request = None
        if message.outcome == "committed":
            for entry in request.entries:
                report(entry, 0, "")
            return
        self._not_before[request.node] = now + RETRY_MS
        for entry in request.entries:
            self._ready_at.setdefault((entry.node, entry.name), now)
        if request.clears:
            self._to_clear.add(request.node)
        if request.removes_strays:
            self._with_strays.add(request.node)
        if message.rc == NO_SUCH and self._ids.pop(request.node, None) is not None:
            return  # the node has another id or has left the CIB, which the next query shows
        for entry in request.entries:
            report(entry, message.rc, message.reason)
        self._context.log(
            "warning", f"cannot write the attributes of {request.node} to the CIB; retrying: {message.reason}"
        )

    # Requests --------------------------------------------------------------------------------------------------------

    def send_due(self) -> None:
        """Send the next request that is due, or resend the unanswered one if it is overdue."""
        now = self._context.now
        if not self._connected:
            return
        if self._request is not None:
            if now < self._resend_at:
                return
            self._resend_ms = min(2 * self._resend_ms, MAX_RESEND_MS)
        else:
            self._request, self._resend_ms = self._next(now), RESEND_MS
        if self._request is None:
            return
        self._resend_at = now + self._resend_ms
        self._context.send(CIB, self._request.message)

    def next_due(self) -> Instant | None:
        """Return the time at which `send_due` must be called next, or None if nothing is scheduled."""
        if not self._connected:
            return None
        if self._request is not None:
            return self._resend_at
        clears = [self._not_before.get(node, 0) for node in self._to_clear | self._with_strays]
        return min([*clears, *map(self._when, self._ready_at)], default=None)

    def _when(self, key: Key) -> Instant:
        return max(self._ready_at[key], self._not_before.get(key[0], 0))

    def _next(self, now: Instant) -> Request | None:
        """Return the next request that is due, or None. The removal of all attributes of a node comes before other
        writes.
        """
        for node in sorted(node for node in self._to_clear if self._not_before.get(node, 0) <= now):
            self._to_clear.remove(node)
            xpath = model.set_path(self._state_path(node))
            return Request(node, Write(request_id=self._id(), operation="delete-all", xpath=xpath), clears=True)
        ready = sorted(key for key in self._ready_at if self._when(key) <= now)
        if not ready:
            return self._remove_strays(now)
        node = ready[0][0]
        entries = []
        for key in [key for key in ready if key[0] == node]:
            entry = self._table.entries.get(key)
            if entry is None or entry.private:
                del self._ready_at[key]
            else:
                entries.append(entry)
        return self._of_node(node, entries) if entries else self._next(now)

    def _remove_strays(self, now: Instant) -> Request | None:
        node = min((node for node in self._with_strays if self._not_before.get(node, 0) <= now), default=None)
        if node is None:
            return None
        self._with_strays.remove(node)
        xpath = model.strays_path(self._state_path(node))
        return Request(node, Write(request_id=self._id(), operation="delete-all", xpath=xpath), removes_strays=True)

    def _of_node(self, node: str, entries: list[Entry]) -> Request:
        """Return the next request for one node's attributes: removals first, then a query for its id if unknown, then
        values.
        """
        path = self._state_path(node)
        removed = [entry for entry in entries if entry.value is None][:BATCH_LIMIT]
        if removed:
            tag = model.set_tag(removed[0].name)
            removed = [entry for entry in removed if model.set_tag(entry.name) == tag]
            xpath = model.pairs_path(path, tag, [entry.name for entry in removed])
            while len(xpath) > MAX_XPATH_LENGTH and len(removed) > 1:
                removed = removed[: len(removed) // 2]
                xpath = model.pairs_path(path, tag, [entry.name for entry in removed])
            return self._write(node, removed, Write(request_id=self._id(), operation="delete-all", xpath=xpath))
        node_id = self._ids.get(node)
        if node_id is None:
            return Request(node, Query(request_id=self._id(), xpath=model.identity_path(path), no_children=True))
        batch = entries[:BATCH_LIMIT]
        xml = model.to_xml(node_id, [(entry.set_id, entry.name, entry.value or "") for entry in batch])
        xpath = model.with_id(path, node_id)
        return self._write(node, batch, Write(request_id=self._id(), operation="modify", xpath=xpath, xml=xml))

    def _state_path(self, node: str) -> str:
        return model.state_path(node, any_case=self._context.may_be_remote(node))

    def _write(self, node: str, entries: list[Entry], message: Write) -> Request:
        for entry in entries:
            del self._ready_at[entry.node, entry.name]
        if all(entry.dampen_ms for entry in entries):
            message = replace(message, origin=DAMPENED_ORIGIN)
        return Request(node, message, entries)

    def _id(self) -> str:
        self._serial += 1
        return f"attrd-{self._context.incarnation}-{self._serial}"
